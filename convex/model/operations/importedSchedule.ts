import { makeFunctionReference } from "convex/server";
import { v } from "convex/values";
import { internal } from "../../_generated/api";
import { internalMutation, type MutationCtx } from "../../_generated/server";
import { openReviewOnce } from "../records/reviews";

export const experimental_reuseContext = true;

/** A transaction can schedule 1,000 functions. */
const BATCH = 200;

/** In a transaction of its own, so that a large import cannot fail the caller. */
export async function resumeImportedSchedule(ctx: MutationCtx): Promise<void> {
  if ((await ctx.db.query("importedSchedule").first()) !== null)
    await ctx.scheduler.runAfter(0, internal.model.operations.importedSchedule.resume, {});
}

/**
 * Schedules a snapshot's functions for their original times. Rows no longer have the ids with which to cancel them, so
 * every function that is scheduled for later must check that its work is still due.
 */
export const resume = internalMutation({
  args: { cursor: v.optional(v.string()) },
  returns: v.null(),
  handler: async (ctx, { cursor = null }): Promise<null> => {
    const { page, isDone, continueCursor } = await ctx.db
      .query("importedSchedule")
      .withIndex("by_due")
      .paginate({ cursor, numItems: BATCH });
    const failures = new Map<string, string>();
    for (const { _id, name, args, dueAtMs } of page) {
      try {
        await ctx.scheduler.runAt(dueAtMs, makeFunctionReference<"mutation" | "action">(name), args);
      } catch (error) {
        // The row stays, so that its work runs once the function is deployed.
        failures.set(name, String(error));
        continue;
      }
      await ctx.db.delete(_id);
    }
    for (const [subject, detail] of failures)
      await openReviewOnce(ctx, {
        kind: "import_not_scheduled",
        subject,
        accountId: null,
        detail,
        nowMs: Date.now(),
      });
    if (!isDone)
      await ctx.scheduler.runAfter(0, internal.model.operations.importedSchedule.resume, {
        cursor: continueCursor,
      });
    return null;
  },
});
