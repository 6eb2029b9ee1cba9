import { v } from "convex/values";
import { internalMutation } from "../_generated/server";
import { notifyExpiry } from "../model/gate/lowBalance";

export const experimental_reuseContext = true;

/** Scheduled for the expiry of a grant, for `balance.low` and `customer.updated`. */
export const checkExpiry = internalMutation({
  args: { grantId: v.id("grants") },
  returns: v.null(),
  handler: async (ctx, { grantId }): Promise<null> => {
    await notifyExpiry(ctx, grantId, Date.now());
    return null;
  },
});
