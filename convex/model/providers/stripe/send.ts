import { connectStripe, deliver } from "../../../../lib/stripe/client";
import { internal } from "../../../_generated/api";
import type { EventSender } from "./adapter";

/* This file loads the `stripe` package, so import it only from files that contain nothing but actions. */

/** A rejection, such as that of an invalid key, usually lasts until an operator acts. `error` never contains the key. */
export function logRejection(error: string): void {
  // oxlint-disable-next-line no-console -- The console is the function log on Convex.
  console.error(`stripe_request_rejected: ${error}`);
}

export const sendInThisAction: EventSender = async (ctx, { meterId, event }) => {
  const delivery = await deliver(() => connectStripe(process.env), event);
  if (delivery.kind === "rejected") logRejection(delivery.error);
  await ctx.runMutation(internal.model.providers.stripe.outbox.settle, {
    meterId,
    identifier: event.identifier,
    delivery,
  });
  return delivery;
};
