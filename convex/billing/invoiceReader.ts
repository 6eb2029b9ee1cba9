import { v } from "convex/values";
import { followsStripe } from "../../lib/stripe/settings";
import { internalAction } from "../lib/conflictRetry";
import { operatorAction, refuse } from "../lib/functions";
import { checkInvoices } from "../model/invoices/read";

/** Reads the invoices of one customer. The queue schedules the next read, and any retry. */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx): Promise<null> => {
    if (followsStripe(process.env)) await checkInvoices(ctx);
    return null;
  },
});

export const checkNow = operatorAction({
  args: { accountId: v.string() },
  returns: v.null(),
  handler: async (ctx, { accountId }): Promise<null> => {
    const error = await checkInvoices(ctx, accountId);
    return error === undefined ? null : refuse("unavailable", error);
  },
});
