import { type Infer, v } from "convex/values";

import { cycleByName, nextCycle } from "../../../lib/billing/cycle";
import { afterReadBack, afterSend, type Settled } from "../../../lib/ledger/report-outcome";
import { nextStep, type Step } from "../../../lib/ledger/report";
import {
  lapsed,
  MARKS_PER_ROUND,
  REVIEW_AFTER_ATTEMPTS,
  withoutAttempt,
  withStraddler,
} from "../../../lib/ledger/report-state";
import { must } from "../../../lib/shared/assert";
import { isDue, lastDueMs, WAIT_MS_MAX } from "../../../lib/shared/due";
import { MINUTE_MS } from "../../../lib/shared/durations";
import type { Doc, Id } from "../../_generated/dataModel";
import { internalMutation, internalQuery, type MutationCtx, type QueryCtx } from "../../_generated/server";
import { storedToken, storedTokenValidator } from "../providers/prefetch";
import { isAnchorOpen } from "../ledger/cycleAnchor";
import { agreementsOf, markMeter, openMeter } from "../ledger/ledger";
import { reviewLate, withdraw } from "../ledger/meterReviews";
import {
  closingOf,
  findMark,
  ledgerSumOf,
  ledgerUnitsOf,
  metersOfAccount,
  reportStateOf,
  saveReportState,
  setMark,
} from "../ledger/meterState";
import { meterTarget, meterTargetValidator, placeOf } from "../providers/meterTarget";
import { openReview } from "../records/reviews";
import { isAtProvider } from "../../../lib/billing/provider";
import { refreshUnbilledReview } from "./unbilledUsage";
import { meterEventValidator } from "../../../lib/stripe/validators";
import { claimDelta, findStripeMeter } from "../providers/stripe/outbox";

/**
 * The transactions of the reporter: what is due, the claim of a meter with its counters, and what an answer changes.
 * All of them are decided by lib/ledger/report*.ts; here the rows are read and written.
 */

/** A provider that could not tell the agreements of an account is asked again this much later. */
const LEARN_AGAIN_MS = 5 * MINUTE_MS;

type Reader = Pick<QueryCtx, "db">;

/** Meters to look at now: ended leases, then marks, those that have waited longest first. */
export const listDue = internalQuery({
  args: { nowMs: v.number(), accountId: v.union(v.id("accounts"), v.null()) },
  returns: v.array(v.id("meters")),
  handler: async (ctx, { nowMs, accountId }) => {
    return accountId === null
      ? await metersDue(ctx, nowMs, MARKS_PER_ROUND)
      : await dueOfAccount(ctx, accountId, nowMs);
  },
});

/** Of all accounts, as many as are asked for; last those that a clock had put off that was set back since. */
export async function metersDue(ctx: Reader, nowMs: number, countMax: number): Promise<Id<"meters">[]> {
  const ended = await ctx.db
    .query("reports")
    .withIndex("by_lease", (q) => q.gt("leaseExpiresAtMs", 0).lte("leaseExpiresAtMs", nowMs))
    .take(countMax);
  const marks = await ctx.db
    .query("marks")
    .withIndex("by_due", (q) => q.lte("dueAtMs", nowMs))
    .take(countMax);
  const lastMs = lastDueMs(nowMs);
  const endedAhead = await ctx.db
    .query("reports")
    .withIndex("by_lease", (q) => q.gt("leaseExpiresAtMs", lastMs))
    .take(countMax);
  const marksAhead = await ctx.db
    .query("marks")
    .withIndex("by_due", (q) => q.gt("dueAtMs", lastMs))
    .take(countMax);
  const meterIds = [...ended, ...marks, ...endedAhead, ...marksAhead].map(({ meterId }) => meterId);
  return [...new Set(meterIds)].slice(0, countMax);
}

async function dueOfAccount(ctx: Reader, accountId: Id<"accounts">, nowMs: number): Promise<Id<"meters">[]> {
  const meters = await metersOfAccount(ctx, accountId);
  const due: Id<"meters">[] = [];
  for (const { _id } of meters) {
    const mark = await findMark(ctx, _id);
    const pending = mark === null ? (await reportStateOf(ctx, _id)).pending : null;
    const dueAtMs = mark?.dueAtMs ?? pending?.leaseExpiresAtMs;
    if (dueAtMs !== undefined && isDue(dueAtMs, nowMs)) due.push(_id);
  }
  return due.slice(0, MARKS_PER_ROUND);
}

const claimedValidator = v.union(
  v.object({
    kind: v.literal("send"),
    target: meterTargetValidator,
    totalUnits: v.number(),
    version: v.number(),
    startBeforeMs: v.number(),
    token: storedTokenValidator,
  }),
  v.object({ kind: v.literal("send_delta"), meterId: v.id("meters"), event: meterEventValidator }),
  v.object({ kind: v.literal("read_back"), target: meterTargetValidator, version: v.number() }),
  /** Counted under no agreement; the provider may know one by now. */
  v.object({ kind: v.literal("learn"), accountId: v.id("accounts") }),
  v.object({ kind: v.literal("wait") }),
  v.object({ kind: v.literal("done") }),
  v.object({ kind: v.literal("unmetered") }),
  v.object({ kind: v.literal("review") }),
);
export type Claimed = Infer<typeof claimedValidator>;

/**
 * Takes a marked meter: reads its counters and does what the next step says, all in this transaction. `learnt` says
 * whether the agreements of its account were read in this run already, and if so whether that worked.
 */
export const claim = internalMutation({
  args: {
    meterId: v.id("meters"),
    learnt: v.union(v.literal("learnt"), v.literal("failed"), v.null()),
  },
  returns: claimedValidator,
  handler: async (ctx, { meterId, learnt }): Promise<Claimed> => {
    const nowMs = Date.now();
    const { meter, account } = await meterAndAccount(ctx, meterId);
    const stripe = await findStripeMeter(ctx, meter);
    if (stripe !== null) return await claimDelta(ctx, stripe, nowMs);
    const stored = await reportStateOf(ctx, meterId);
    const place = await placeOf(ctx, meter, account);
    const ledgerUnits = await ledgerUnitsOf(ctx, meterId);
    const step = nextStep(stored, place, ledgerUnits, nowMs);
    // Reading the agreements can freeze the anchor. Usage that bills nothing is no reason to do that.
    const needsAgreement = ledgerUnits !== 0 || !isAnchorOpen(account);
    // The provider knows no customer of the labs, and none of an account that was merged into another one.
    const hasCustomer = account.source !== "lab" && account.mergedIntoAccountId === null;
    if (
      step.kind === "unmetered" &&
      hasCustomer &&
      needsAgreement &&
      (learnt !== "learnt" || (await isListedLate(ctx, account)))
    ) {
      if (learnt === null) return { kind: "learn", accountId: account._id };
      await setMark(ctx, meterId, nowMs + LEARN_AGAIN_MS);
      return { kind: "wait" };
    }
    // What is late for an agreement that has ended may belong to the next one, of which nobody has told yet.
    const mayBeOfNext = place.closesAtMs < meter.cycleEndMs && hasCustomer && isAtProvider(account);
    if (step.kind === "review" && mayBeOfNext && learnt === null)
      return { kind: "learn", accountId: account._id };
    await applyStep(ctx, meter, account, step, stored, nowMs);
    if (step.kind !== "send" && step.kind !== "read_back") return { kind: step.kind };
    const target = await meterTarget(ctx, meter, account);
    const { kind, version } = step;
    if (kind === "read_back") return { kind, target, version };
    return {
      kind,
      target,
      version,
      totalUnits: step.totalUnits,
      startBeforeMs: step.startBeforeMs,
      token: isAtProvider(account) ? await storedToken(ctx) : null,
    };
  },
});

/** An event told of an agreement that the provider does not list yet: its usage waits until that is asked again. */
async function isListedLate(ctx: Reader, account: Doc<"accounts">): Promise<boolean> {
  return isAnchorOpen(account) && (await agreementsOf(ctx, account._id)).length > 0;
}

/** What a step changes in the rows. The sender's claim of the reconciler comes through here as well. */
export async function applyStep(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  account: Doc<"accounts">,
  step: Step,
  stored: Doc<"reports">["state"],
  nowMs: number,
): Promise<void> {
  const meterId = meter._id;
  const isOver = step.kind === "done" || step.kind === "review";
  if (isOver && stored.attempts >= REVIEW_AFTER_ATTEMPTS)
    await withdraw(ctx, meter, "repeated_failure", "over", nowMs);
  if (isOver && stored.attempts > 0) await withdraw(ctx, meter, "zero_rejected", "over", nowMs);
  switch (step.kind) {
    case "send":
      await withdraw(ctx, meter, "late_usage", "reopened", nowMs);
      await setMark(ctx, meterId, null);
      await saveReportState(ctx, meterId, step.state);
      return;
    case "read_back":
      await withdraw(ctx, meter, "late_usage", "reopened", nowMs);
      await setMark(ctx, meterId, step.untilMs);
      await saveReportState(ctx, meterId, step.state);
      return;
    case "wait":
      // A meter may wait for its cycle to begin. A mark that is further away than any would be due at once.
      await setMark(ctx, meterId, Math.min(step.untilMs, nowMs + WAIT_MS_MAX));
      break;
    case "review":
      await reviewLate(ctx, meter, step.late, nowMs);
      await setMark(ctx, meterId, null);
      break;
    case "done":
      await withdraw(ctx, meter, "late_usage", "matches", nowMs);
      await setMark(ctx, meterId, null);
      break;
    case "unmetered":
      await refreshUnbilledReview(ctx, meter, nowMs);
      await setMark(ctx, meterId, null);
      break;
  }
  // A lease that has ended is not found again and again.
  const state = lapsed(stored, nowMs);
  if (isOver && step.straddled) {
    // An agreement that ended within its cycle may go on yet; where its last write landed is its own question then.
    const isCycleOver = (await closingOf(ctx, meter)) >= meter.cycleEndMs;
    await saveReportState(ctx, meterId, isCycleOver ? withoutAttempt(state) : state);
    if (isCycleOver) await writeOverNext(ctx, meter, account, nowMs);
  } else if (state !== stored) {
    await saveReportState(ctx, meterId, state);
  }
}

/** A write that crossed the end of its cycle was counted in the next one, whose meter is written over. */
async function writeOverNext(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  account: Doc<"accounts">,
  nowMs: number,
): Promise<void> {
  // Copies of our own are kept by cycle: nothing crosses over.
  if (!isAtProvider(account)) return;
  const anchorMs = account.cycleAnchorMs;
  const cycle = must(cycleByName(anchorMs, meter.cycle), `${meter.cycle} is not a cycle of ${account._id}`);
  const { accountId, agreementId, feature } = meter;
  const wanted = { accountId, agreementId, feature, cycle: nextCycle(anchorMs, cycle).name };
  const next = await openMeter(ctx, account, wanted);
  const state = await reportStateOf(ctx, next._id);
  await saveReportState(ctx, next._id, withStraddler(state, nowMs));
  await markMeter(ctx, next._id, nowMs);
}

export const outcomeValidator = v.union(
  v.object({ kind: v.literal("confirmed") }),
  v.object({
    kind: v.union(v.literal("failed"), v.literal("unknown")),
    retryAfterMs: v.union(v.number(), v.null()),
    error: v.string(),
    isZeroRejected: v.optional(v.literal(true)),
  }),
  v.object({ kind: v.literal("not_started") }),
);

/** Books what became of a write. False when another sender has the meter by now. */
export const settleSend = internalMutation({
  args: { meterId: v.id("meters"), version: v.number(), outcome: outcomeValidator },
  returns: v.boolean(),
  handler: async (ctx, { meterId, version, outcome }) => {
    const nowMs = Date.now();
    const { meter } = await meterAndAccount(ctx, meterId);
    const closesAtMs = await closingOf(ctx, meter);
    const state = await reportStateOf(ctx, meterId);
    return await settleWrite(ctx, meter, afterSend(state, version, outcome, { closesAtMs }, nowMs), nowMs);
  },
});

/** A mark that came during the write is due now: whoever found the meter taken has put it off to the end of the lease. */
export async function settleWrite(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  settled: Settled,
  nowMs: number,
): Promise<boolean> {
  const isMarked = settled.kind === "settled" && (await findMark(ctx, meter._id)) !== null;
  if (isMarked) await setMark(ctx, meter._id, nowMs);
  return await applySettled(ctx, meter, settled, nowMs);
}

export const readingValidator = v.union(
  v.object({ kind: v.literal("read"), totalUnits: v.number() }),
  v.object({ kind: v.literal("unreadable"), error: v.string() }),
);

/** Books what a read-back showed. False when the meter was claimed meanwhile. */
export const settleReadBack = internalMutation({
  args: { meterId: v.id("meters"), version: v.number(), sentAtMs: v.number(), reading: readingValidator },
  returns: v.boolean(),
  handler: async (ctx, { meterId, version, ...read }) => {
    const nowMs = Date.now();
    const { meter } = await meterAndAccount(ctx, meterId);
    const state = await reportStateOf(ctx, meterId);
    const closesAtMs = await closingOf(ctx, meter);
    const settled = afterReadBack(state, version, read, { closesAtMs }, nowMs);
    // The mark stayed for the case that this run ended here; what it asked for is done.
    if (settled.kind === "settled")
      await setMark(ctx, meterId, await dueIfBehind(ctx, meterId, state, nowMs));
    return await applySettled(ctx, meter, settled, nowMs);
  },
});

/** Null when the ledger still has the total that was written last; else it is due at once. */
async function dueIfBehind(
  ctx: Reader,
  meterId: Id<"meters">,
  state: Doc<"reports">["state"],
  nowMs: number,
): Promise<number | null> {
  return (await ledgerUnitsOf(ctx, meterId)) === state.lastTotalUnits ? null : nowMs;
}

export async function applySettled(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  settled: Settled,
  nowMs: number,
): Promise<boolean> {
  if (settled.kind === "stale") return false;
  const { state, markNotBeforeMs, review } = settled;
  const before = await saveReportState(ctx, meter._id, state);
  // After an outage there would be one for each meter that was used in it.
  if (state.attempts === 0 && before.attempts >= REVIEW_AFTER_ATTEMPTS)
    await withdraw(ctx, meter, "repeated_failure", "sent", nowMs);
  if (markNotBeforeMs !== null) await markMeter(ctx, meter._id, markNotBeforeMs);
  if (state.attempts === 0 && before.attempts > 0) await withdraw(ctx, meter, "zero_rejected", "sent", nowMs);
  if (settled.isZeroRejected) {
    await openReview(ctx, {
      kind: "zero_rejected",
      subject: meter._id,
      accountId: meter.accountId,
      detail: `The provider rejected a total of 0 for ${meter.feature} ${meter.cycle}: ${state.error}`,
      nowMs,
    });
  } else if (review) {
    await openReview(ctx, {
      kind: "repeated_failure",
      subject: meter._id,
      accountId: meter.accountId,
      detail: `Reporting ${meter.feature} ${meter.cycle} failed ${state.attempts} times: ${state.error}`,
      nowMs,
    });
  }
  return true;
}

export const noteBelowZero = internalMutation({
  args: { meterId: v.id("meters") },
  returns: v.null(),
  handler: async (ctx, { meterId }) => {
    await reviewBelowZero(ctx, meterId);
    return null;
  },
});

/**
 * No run gets past an open meter that is below zero, so a person is told, and again only when the number is another one.
 * False when it is not below zero, or has closed: then it is late usage like any other.
 */
export async function reviewBelowZero(ctx: MutationCtx, meterId: Id<"meters">): Promise<boolean> {
  const units = await ledgerSumOf(ctx, meterId);
  if (units >= 0n) return false;
  const { meter } = await meterAndAccount(ctx, meterId);
  if ((await closingOf(ctx, meter)) <= Date.now()) return false;
  const { feature, cycle, accountId } = meter;
  const finding = { kind: "repeated_failure" as const, subject: meterId };
  const detail = `${feature} ${cycle} comes to ${units} units: more was taken back than was booked, and nothing is sent`;
  const decided = await ctx.db
    .query("reviews")
    .withIndex("by_kind_subject_status", (q) =>
      q.eq("kind", finding.kind).eq("subject", meterId).eq("status", "decided"),
    )
    .order("desc")
    .first();
  // Compared with stored text: rewording the detail would reopen resolved reviews.
  if (decided?.detail !== detail) await openReview(ctx, { ...finding, accountId, detail, nowMs: Date.now() });
  return true;
}

export async function meterAndAccount(
  ctx: Reader,
  meterId: Id<"meters">,
): Promise<{ meter: Doc<"meters">; account: Doc<"accounts"> }> {
  const meter = must(await ctx.db.get(meterId), `meter ${meterId} is gone`);
  const account = must(await ctx.db.get(meter.accountId), `account ${meter.accountId} is gone`);
  return { meter, account };
}
