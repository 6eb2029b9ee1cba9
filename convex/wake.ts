import { v } from "convex/values";

import { MINUTE_MS } from "../lib/shared/durations";
import { internal } from "./_generated/api";
import type { Doc } from "./_generated/dataModel";
import { internalMutation, type MutationCtx } from "./_generated/server";
import { waitingAlerts } from "./model/records/webhooks/queue";
import { metersToAnnounce } from "./model/statements/closing";
import { feesToAnnounce } from "./model/statements/feeStatements";
import { eventsDue } from "./model/inbox/worker";
import { remindersDue } from "./model/accounts/reminders";
import { isClosingSoon } from "./model/metering/flushes";
import { startReport } from "./model/metering/reportRounds";
import { dueMeters } from "./model/metering/dueMeters";
import { findRun, noteIdleRun, save } from "./lib/runs";
import { jobsDue, jobsLeasedTooLong } from "./model/gate/sweep";
import { hasUnfinishedRun, timesAfterIdleCheck } from "./model/operations/idleChecks";
import { resumeImportedSchedule } from "./model/operations/importedSchedule";

export const experimental_reuseContext = true;

/**
 * Starts the workers that look for work every minute or more often, when there is some. On Convex's cloud each call of a
 * function counts, and a worker that looks for itself needs four to six; so one transaction looks for several, and notes
 * for those that have nothing to do that they ran. tests/convex/operations/wake.test.ts has what a month comes to.
 */

const WORKERS = {
  sweeper: {
    run: internal.sweeper.run,
    isWanted: async (ctx: MutationCtx) => {
      const nowMs = Date.now();
      const job = (await jobsDue(ctx, nowMs).first()) ?? (await jobsLeasedTooLong(ctx, nowMs).first());
      return job !== null;
    },
  },
  inbox: {
    run: internal.inboxWorker.run,
    isWanted: async (ctx: MutationCtx) => (await eventsDue(ctx, Date.now(), 1)).length > 0,
  },
  reporter: {
    run: internal.reporter.run,
    isWanted: async (ctx: MutationCtx) =>
      (await dueMeters(ctx, Date.now(), 1)).length > 0 || (await isClosingSoon(ctx, Date.now())),
  },
  reminders: {
    run: internal.reminders.run,
    isWanted: async (ctx: MutationCtx) => (await remindersDue(ctx, Date.now()).first()) !== null,
  },
  statements: {
    run: internal.statements.run,
    isWanted: async (ctx: MutationCtx) =>
      ((await metersToAnnounce(ctx, Date.now()).first()) ??
        (await feesToAnnounce(ctx, Date.now()).first())) !== null,
  },
  alerts: {
    run: internal.alerts.run,
    // One that the address turned down, and that waits for its next try, makes a run a failed one.
    isWanted: async (ctx: MutationCtx) => (await waitingAlerts(ctx).first()) !== null,
  },
};

const workerValidator = v.union(
  v.literal("sweeper"),
  v.literal("inbox"),
  v.literal("reporter"),
  v.literal("reminders"),
  v.literal("alerts"),
  v.literal("statements"),
);

export const run = internalMutation({
  args: { workers: v.array(workerValidator) },
  returns: v.null(),
  handler: async (ctx, { workers }) => {
    const nowMs = Date.now();
    await resumeImportedSchedule(ctx);
    const group = workers[0] ?? "";
    const check = await ctx.db
      .query("idleChecks")
      .withIndex("by_group", (q) => q.eq("group", group))
      .unique();
    const idle: string[] = [];
    for (const name of workers) {
      const isWanted = await WORKERS[name].isWanted(ctx);
      // A check in the future comes from a clock that was set back.
      const wasIdle = check !== null && check.atMs <= nowMs && check.workers.includes(name);
      if (wasIdle && !isWanted && !(await hasUnfinishedRun(ctx, name))) {
        idle.push(name);
        continue;
      }
      const last = await findRun(ctx, name);
      if (wasIdle && last !== null) await ctx.db.patch(last._id, timesAfterIdleCheck(last, check.atMs));
      // One run at a time, as of a cron.
      if (await isAtIt(ctx, last)) continue;
      // Whether one that failed is good again is its own to judge.
      if (last?.status === "good" && !isWanted) {
        await noteIdleRun(ctx, name, nowMs);
        idle.push(name);
        continue;
      }
      const args = name === "reporter" ? { started: await startReport(ctx, true, nowMs) } : {};
      const jobId = await ctx.scheduler.runAfter(0, WORKERS[name].run, args);
      await save(ctx, name, { jobId });
    }
    if (check === null) await ctx.db.insert("idleChecks", { group, workers: idle, atMs: nowMs });
    else await ctx.db.patch(check._id, { workers: idle, atMs: nowMs });
    return null;
  },
});

async function isAtIt(ctx: MutationCtx, last: Doc<"runs"> | null): Promise<boolean> {
  const job = last?.jobId === undefined ? null : await ctx.db.system.get(last.jobId);
  // A run is scheduled for its own instant. One that is to come much later waits for a clock that was set back since.
  if (job?.state.kind === "pending") return job.scheduledTime <= Date.now() + MINUTE_MS;
  return job?.state.kind === "inProgress";
}
