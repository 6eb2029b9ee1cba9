import { v } from "convex/values";
import { internalMutation } from "../../../_generated/server";
import { PORTAL, saveStripeReadState } from "../readState";

export const experimental_reuseContext = true;

export const save = internalMutation({
  args: { isCancellationOff: v.boolean() },
  returns: v.null(),
  handler: async (ctx, setting): Promise<null> => {
    await saveStripeReadState(ctx, PORTAL, setting);
    return null;
  },
});
