import { makeFunctionReference } from "convex/server";
import { v } from "convex/values";
import { internal } from "../../_generated/api";
import { internalMutation, type MutationCtx } from "../../_generated/server";

/** A transaction can schedule 1,000 functions. */
const BATCH = 200;

/** In a transaction of its own, so that a function which this deployment lacks cannot fail the caller. */
export async function resumeImportedSchedule(ctx: MutationCtx): Promise<void> {
  if ((await ctx.db.query("importedSchedule").first()) !== null)
    await ctx.scheduler.runAfter(0, internal.model.operations.importedSchedule.resume, {});
}

/**
 * Schedules a snapshot's functions for their original times. Rows no longer have the ids with which to cancel them, so
 * every function that is scheduled for later must check that its work is still due.
 */
export const resume = internalMutation({
  args: {},
  returns: v.null(),
  handler: async (ctx): Promise<null> => {
    const rows = await ctx.db.query("importedSchedule").withIndex("by_due").take(BATCH);
    for (const { _id, name, args, dueAtMs } of rows) {
      await ctx.scheduler.runAt(dueAtMs, makeFunctionReference<"mutation" | "action">(name), args);
      await ctx.db.delete(_id);
    }
    await resumeImportedSchedule(ctx);
    return null;
  },
});
