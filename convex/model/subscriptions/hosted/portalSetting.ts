import { v } from "convex/values";
import type { Stripe } from "stripe";
import { isPortalCancellationOff } from "../../../../lib/providers/stripe/reads";
import { internal } from "../../../_generated/api";
import { type ActionCtx, internalMutation } from "../../../_generated/server";
import { PORTAL, saveStripeReadState } from "../reads/state";

export const experimental_reuseContext = true;

/** Returns whether Stripe's portal forbids canceling. It stores the answer, so that loading the hosted page calls nothing. */
export async function refreshPortalSetting(ctx: ActionCtx, stripe: Stripe): Promise<boolean> {
  const isCancellationOff = await isPortalCancellationOff(stripe);
  await ctx.runMutation(internal.model.subscriptions.hosted.portalSetting.save, { isCancellationOff });
  return isCancellationOff;
}

export const save = internalMutation({
  args: { isCancellationOff: v.boolean() },
  returns: v.null(),
  handler: async (ctx, setting): Promise<null> => {
    await saveStripeReadState(ctx, PORTAL, setting);
    return null;
  },
});
