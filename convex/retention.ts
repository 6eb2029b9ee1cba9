import { v } from "convex/values";
import { internalMutation } from "./_generated/server";
import { internalAction } from "./lib/conflictRetry";
import { withRun } from "./lib/runs";
import { ROWS_AT_ONCE, sweepValidator, removeAll, oldRows } from "./model/operations/retention";

export const experimental_reuseContext = true;

/**
 * Removes what lib/retention keeps for a time only, every hour. Each batch is one transaction over one index range, the
 * oldest rows first. Events are removed by eventRetention.ts, runs of the labs by labPurge.ts.
 */

/** By cron, and by itself while there is more than one run takes. */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    await withRun(ctx, "retention", () => removeAll(ctx));
    return null;
  },
});

/** One batch. Full ones are not the last. */
export const removeRows = internalMutation({
  args: { sweep: sweepValidator },
  returns: v.object({ removed: v.number(), isLast: v.boolean() }),
  handler: async (ctx, { sweep }) => {
    const rows = await oldRows(ctx, sweep, Date.now());
    for (const { _id: id } of rows) await ctx.db.delete(id);
    return { removed: rows.length, isLast: rows.length < ROWS_AT_ONCE };
  },
});
