import { v } from "convex/values";
import { EXPIRE_BATCH_MAX } from "../lib/gate/expire";
import { internalMutation, internalQuery } from "./_generated/server";
import { internalAction } from "./lib/conflictRetry";
import { openReview } from "./model/records/reviews";
import { nextCursor } from "./lib/lookups";
import { expireDueJobs } from "./model/gate/expiry";
import { sweep, jobsDue, jobsLeasedTooLong } from "./model/gate/sweep";

export const experimental_reuseContext = true;

/**
 * Ends running jobs whose lease is over, so that the hold of a dead worker comes back. It goes once through what was
 * due when it started and stops: a row that cannot be ended is put before a person and passed, not tried again in
 * the same sweep, and the next sweep is the cron's to start. A row that others kept changing is no broken one: it is
 * left to the next sweep, and this one has failed, when it has been through all the others.
 */

export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    await sweep(ctx);
    return null;
  },
});

export const listDue = internalQuery({
  args: { dueAtMs: v.number(), cursor: v.union(v.string(), v.null()) },
  returns: v.object({ jobIds: v.array(v.id("jobs")), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { dueAtMs, cursor }) => {
    // The cursor stands behind the last row of the page. Ended jobs leave the range, broken ones stay behind it.
    const page = await jobsDue(ctx, dueAtMs).paginate({ numItems: EXPIRE_BATCH_MAX, cursor });
    // Those leased for too long come with the last page. More than a batch of them is left to the next sweeps.
    const tooLong = page.isDone ? await jobsLeasedTooLong(ctx, dueAtMs).take(EXPIRE_BATCH_MAX) : [];
    return { jobIds: [...page.page, ...tooLong].map((job) => job._id), cursor: nextCursor(page) };
  },
});

export const expireJobs = internalMutation({
  args: { jobIds: v.array(v.id("jobs")) },
  returns: v.object({ expired: v.number(), broken: v.number() }),
  handler: (ctx, { jobIds }) => expireDueJobs(ctx, jobIds, Date.now()),
});

export const reportBroken = internalMutation({
  args: { jobId: v.id("jobs"), detail: v.string() },
  returns: v.null(),
  handler: async (ctx, { jobId, detail }) => {
    const job = await ctx.db.get(jobId);
    const accountId = job?.accountId ?? null;
    await openReview(ctx, { kind: "broken_job", subject: jobId, accountId, detail, nowMs: Date.now() });
    return null;
  },
});
