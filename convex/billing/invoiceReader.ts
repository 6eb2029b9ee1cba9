import { v } from "convex/values";
import { followsStripe } from "../../lib/stripe/settings";
import { scheduledAction } from "../lib/background";
import { operatorAction, refuse } from "../lib/functions";
import { finishRun } from "../lib/runs";
import { checkInvoices } from "../model/invoices/read";

/** Reads the invoices of one customer. The queue schedules the next read, and any retry. */
export const run = scheduledAction({
  args: {},
  handler: (ctx) =>
    followsStripe(process.env) ? checkInvoices(ctx) : finishRun(ctx, "invoiceReader", "good", {}),
});

export const checkNow = operatorAction({
  args: { accountId: v.string() },
  returns: v.null(),
  handler: async (ctx, { accountId }): Promise<null> => {
    const error = await checkInvoices(ctx, accountId);
    return error === undefined ? null : refuse("unavailable", error);
  },
});
