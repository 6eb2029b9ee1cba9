import { v } from "convex/values";
import {
  CLAIM_BATCH_MAX,
  fail as failEvent,
  holdsLease,
  renew as renewEvent,
  suspicionOf,
} from "../lib/inbox/worker";
import { must } from "../lib/shared/assert";
import { internal } from "./_generated/api";
import { internalMutation } from "./_generated/server";
import { progressOf, reportDead } from "./model/inbox/storedEvents";
import { eventStatusValidator } from "./tables/inboxValidators";
import { internalAction } from "./lib/conflictRetry";
import { withRun } from "./lib/runs";
import {
  claimedValidator,
  type Claimed,
  drain,
  eventsDue,
  claimOne,
  finishEvent,
  isReadingStripe,
  compareTimes,
} from "./model/inbox/worker";

export const experimental_reuseContext = true;

/** The way of stored events: claimed by event time, applied one at a time, each in one transaction. */

/** Due events that a claim looks through for the oldest. */
const LOOK_AHEAD = 4 * CLAIM_BATCH_MAX;

/** By cron, so that a lost kick, a wait that is over and an ended lease are found. */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    await withRun(ctx, "inbox", () => drain(ctx));
    return null;
  },
});

/** Right after a delivery. The cron's row tells how the worker is; a kick would write it once a delivery. */
export const kick = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    await drain(ctx);
    return null;
  },
});

/** Takes up to 25 due events, the oldest event time first, or one whose last worker died. */
export const claim = internalMutation({
  args: {},
  returns: v.array(claimedValidator.extend({ subject: v.optional(v.string()) })),
  handler: async (ctx) => {
    const nowMs = Date.now();
    const due = await eventsDue(ctx, nowMs, LOOK_AHEAD);
    const isStripeBusy =
      due.some(({ subject }) => subject !== undefined) && (await isReadingStripe(ctx, nowMs));
    const inTurn = due
      .filter(({ subject }) => !isStripeBusy || subject === undefined)
      .toSorted((one, other) => {
        return suspicionOf(one) - suspicionOf(other) || compareTimes(one.occurredAtNs, other.occurredAtNs);
      });
    const claimed: (Claimed & { subject?: string })[] = [];
    for (const row of inTurn.slice(0, CLAIM_BATCH_MAX)) {
      if (suspicionOf(row) > 0 && claimed.length > 0) break;
      const fence = await claimOne(ctx, row, nowMs);
      if (fence !== null) claimed.push({ inboxEventId: row._id, fence, subject: row.subject });
    }
    return claimed;
  },
});

/** The whole lease again for events whose turn comes late; how many there were that no other worker has by now. */
export const renew = internalMutation({
  args: { claimed: v.array(claimedValidator) },
  returns: v.number(),
  handler: async (ctx, { claimed }) => {
    const nowMs = Date.now();
    let renewed = 0;
    for (const { inboxEventId, fence } of claimed) {
      const row = must(await ctx.db.get(inboxEventId), `event ${inboxEventId} is gone`);
      const progress = renewEvent(progressOf(row), fence, nowMs);
      if (progress === null) continue;
      await ctx.db.patch(inboxEventId, progress);
      renewed += 1;
    }
    return renewed;
  },
});

/** Every effect of an event and its mark, or none: the lease is checked in the transaction that writes them. */
export const apply = internalMutation({
  args: claimedValidator.fields,
  returns: v.object({ kind: v.union(v.literal("finished"), v.literal("lost")) }),
  handler: async (ctx, { inboxEventId, fence }) => {
    const nowMs = Date.now();
    const row = must(await ctx.db.get(inboxEventId), `event ${inboxEventId} is gone`);
    if (!holdsLease(progressOf(row), fence, nowMs)) return { kind: "lost" as const };
    await finishEvent(ctx, row, fence, nowMs);
    return { kind: "finished" as const };
  },
});

export const fail = internalMutation({
  args: { ...claimedValidator.fields, error: v.string() },
  returns: v.union(eventStatusValidator, v.null()),
  handler: async (ctx, { inboxEventId, fence, error }) => {
    const nowMs = Date.now();
    const row = must(await ctx.db.get(inboxEventId), `event ${inboxEventId} is gone`);
    const progress = failEvent(progressOf(row), fence, error, nowMs);
    // Another worker has it by now, and tells what becomes of it.
    if (progress === null) return null;
    await ctx.db.patch(row._id, progress);
    if (progress.status === "dead") await reportDead(ctx, row, error, nowMs);
    else
      await ctx.scheduler.runAt(
        must(progress.nextAttemptAtMs, "the retry delay is missing"),
        internal.inboxWorker.kick,
        {},
      );
    return progress.status;
  },
});
