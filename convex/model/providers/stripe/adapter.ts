import type { LimitProvider, TotalRead } from "../../../../lib/billing/provider";
import { internal } from "../../../_generated/api";
import type { Id } from "../../../_generated/dataModel";
import type { ActionCtx } from "../../../_generated/server";

/** A Stripe meter behind the provider interface. Its total can be read, but only the outbox adds to it. */
export function stripeMeter(ctx: ActionCtx, meterId: Id<"meters">): Omit<LimitProvider, "readLimit"> {
  const readTotal = (): Promise<TotalRead> => ctx.runAction(internal.stripe.read, { meterId });
  return {
    readTotal,
    readClosedTotal: readTotal,
    setTotal: async () => ({ kind: "no_meter", reason: "a Stripe meter accepts deltas, not totals" }),
  };
}
