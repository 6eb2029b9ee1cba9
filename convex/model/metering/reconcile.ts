import { type Infer, v } from "convex/values";

import {
  CAUSES,
  type Decision,
  decide,
  type Evidence,
  isRepeat,
  judgeRepair,
  statusOf,
  statusOfRepair,
  staysProven,
  waitText,
} from "../../../lib/ledger/reconcile";
import { nextStep } from "../../../lib/ledger/report";
import {
  afterReadBack,
  afterSend,
  closedAs,
  confirmedBy,
  type Reading,
} from "../../../lib/ledger/report-outcome";
import { lapsed, withResend } from "../../../lib/ledger/report-state";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations";
import type { Doc, Id } from "../../_generated/dataModel";
import { internalMutation, internalQuery, type MutationCtx, type QueryCtx } from "../../_generated/server";
import {
  closingOf,
  ledgerUnitsOf,
  metersOfAccount,
  reportStateOf,
  saveReportState,
} from "../ledger/meterState";
import { reviewDrift, withdraw } from "../ledger/meterReviews";
import { meterTarget, meterTargetValidator, placeOf } from "../providers/meterTarget";
import {
  applySettled,
  applyStep,
  meterAndAccount,
  outcomeValidator,
  readingValidator,
  reviewBelowZero,
  settleWrite,
} from "./reports";
import { isToldGone, openReview } from "../records/reviews";
import { nextCursor } from "../../lib/lookups";
import { evidenceStatusValidator, verdictValidator } from "../../tables/validators";
import { isAtProvider } from "../../../lib/billing/provider";
import { providerOfMeter } from "../providers/stripe/destination";
import { findStripeMeter } from "../providers/stripe/outbox";
import { stripeFinding } from "../providers/stripe/reconcile";

/**
 * The transactions of the reconciler for one meter: what it is, the judgement of what the provider showed, and what
 * became of a repair. Decided by lib/ledger/reconcile.ts.
 */

const ACCOUNTS_PAGE = 50;
/** A meter that closed longer ago than this is not looked at any more: its invoice is out. */
const CLOSED_SPAN_MS = 62 * DAY_MS;
/** A write that was in flight when a meter closed has landed by then. */
const FINAL_AFTER_MS = HOUR_MS;

export const listAccounts = internalQuery({
  args: { cursor: v.union(v.string(), v.null()) },
  returns: v.object({ accountIds: v.array(v.id("accounts")), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { cursor }) => {
    const page = await ctx.db
      .query("accounts")
      .withIndex("by_throw_away", (q) => q.eq("isThrowAway", undefined))
      .paginate({ numItems: ACCOUNTS_PAGE, cursor });
    const accounts = page.page.filter(({ source }) => source !== "lab");
    return { accountIds: accounts.map(({ _id }) => _id), cursor: nextCursor(page) };
  },
});

export const listMeters = internalQuery({
  args: { nowMs: v.number(), accountId: v.id("accounts") },
  returns: v.array(v.id("meters")),
  handler: async (ctx, { nowMs, accountId }) => {
    const meters = await metersOfAccount(ctx, accountId);
    // What a clock that ran ahead has counted is in a cycle that the provider has not begun.
    return meters
      .filter(({ cycleStartMs, cycleEndMs }) => cycleStartMs <= nowMs && cycleEndMs > nowMs - CLOSED_SPAN_MS)
      .map(({ _id }) => _id);
  },
});

/** The meter before the provider is read. `version` and `isBusy` tell afterwards whether it was written meanwhile. */
export const look = internalQuery({
  args: { nowMs: v.number(), meterId: v.id("meters") },
  returns: v.object({
    target: meterTargetValidator,
    accountName: v.string(),
    version: v.number(),
    isBusy: v.boolean(),
    isClosed: v.boolean(),
    /** The customer was deleted, so the provider may have no meter any more. */
    isGone: v.boolean(),
    /** The closed meter matched the ledger, which has not changed since. */
    isVerified: v.boolean(),
  }),
  handler: async (ctx, { nowMs, meterId }) => {
    const { meter, account } = await meterAndAccount(ctx, meterId);
    const state = lapsed(await reportStateOf(ctx, meterId), nowMs);
    const target = await meterTarget(ctx, meter, account);
    const isClosed = nowMs >= target.closesAtMs;
    const isBusy = state.pending !== null;
    const isGone = account.deletedAtMs !== null || (await isToldGone(ctx, account._id));
    const last = isClosed && !isBusy ? await lastEvidence(ctx, meterId) : null;
    const isVerified =
      last?.status === "proven" &&
      (last.seenAtMs ?? last.atMs) >= target.closesAtMs + FINAL_AFTER_MS &&
      last.ledgerUnits === (await ledgerUnitsOf(ctx, meterId));
    return {
      target,
      accountName: account.name,
      version: state.version,
      isBusy,
      isClosed,
      isGone,
      isVerified,
    };
  },
});

const factsFields = {
  ledgerUnits: v.number(),
  counterUnits: v.number(),
  sentUnits: v.union(v.number(), v.null()),
  providerUnits: v.union(v.number(), v.null()),
  verdict: verdictValidator,
  cause: v.union(v.string(), v.null()),
};
const factsValidator = v.object(factsFields);
export type Facts = Infer<typeof factsValidator>;

const resultValidator = v.object({
  ...factsFields,
  status: evidenceStatusValidator,
  readBackUnits: v.union(v.number(), v.null()),
  error: v.union(v.string(), v.null()),
  isNew: v.boolean(),
});
export type Result = Infer<typeof resultValidator>;

const judgedValidator = v.union(
  /** Somebody sent to the meter while it was read, or it has closed: look again. */
  v.object({ kind: v.literal("moved") }),
  v.object({ kind: v.literal("judged"), result: resultValidator }),
  v.object({
    kind: v.literal("repair"),
    facts: factsValidator,
    totalUnits: v.number(),
    version: v.number(),
    startBeforeMs: v.number(),
  }),
);
export type Judged = Infer<typeof judgedValidator>;

/** Judges what the provider showed, and claims the meter when it has to be written. */
export const judge = internalMutation({
  args: {
    meterId: v.id("meters"),
    version: v.number(),
    wasClosed: v.boolean(),
    rebuiltUnits: v.number(),
    reading: readingValidator,
  },
  returns: judgedValidator,
  handler: async (ctx, { meterId, version, wasClosed, rebuiltUnits, reading }): Promise<Judged> => {
    const nowMs = Date.now();
    const { meter, account } = await meterAndAccount(ctx, meterId);
    const stripe = await findStripeMeter(ctx, meter);
    if (stripe !== null) {
      const finding = await stripeFinding(ctx, stripe, reading, rebuiltUnits, nowMs);
      const { status, readBackUnits, error, atMs, ...found } = finding;
      return {
        kind: "judged",
        result: await keep(ctx, meter, account, found, { status, readBackUnits, error }, atMs),
      };
    }
    const stored = await reportStateOf(ctx, meterId);
    const state = confirmedBy(lapsed(stored, nowMs), reading, nowMs);
    const place = await placeOf(ctx, meter, account);
    const isClosed = nowMs >= place.closesAtMs;
    if (state.version !== version || state.pending !== null || isClosed !== wasClosed)
      return { kind: "moved" };
    if (!isClosed) await withdraw(ctx, meter, "closed_cycle_drift", "reopened", nowMs);

    const ledgerUnits = await ledgerUnitsOf(ctx, meterId);
    const counterUnits = ledgerUnits - rebuiltUnits;
    const where = { isAtProvider: isAtProvider(account), isClosed };
    const decision = decide({ ledgerUnits, counterUnits, report: state, provider: reading, ...where });
    const facts = factsOf(decision, reading, state.confirmed?.totalUnits ?? null, ledgerUnits, counterUnits);
    const { verdict } = decision;
    if (verdict === "match" || verdict === "unreadable" || verdict === "closed_cycle_drift") {
      const error = reading.kind === "unreadable" ? reading.error : null;
      const status = statusOf(verdict, where.isAtProvider);
      const end = { status, readBackUnits: null, error };
      // A lease that has ended stays as it is: it is what the reporter finds the meter by.
      const isRightAtLast = verdict === "match" && isClosed;
      const told = isRightAtLast ? closedAs(state, ledgerUnits, nowMs) : state;
      const kept = stored.pending === null ? told : stored;
      if (kept !== stored) await saveReportState(ctx, meterId, kept);
      // What is missing because no report arrived in time is late usage: one difference is one question to a person.
      if (verdict === "closed_cycle_drift") {
        const step = nextStep(kept, place, ledgerUnits, nowMs);
        await applyStep(ctx, meter, account, step, kept, nowMs);
      }
      if (isRightAtLast) {
        await withdraw(ctx, meter, "closed_cycle_drift", "agrees", nowMs);
        // What was sent without an answer had arrived: carried over, it would be billed twice.
        await withdraw(ctx, meter, "late_usage", "agrees", nowMs);
      }
      const closedAtMs = isClosed ? place.closesAtMs : null;
      return { kind: "judged", result: await keep(ctx, meter, account, facts, end, nowMs, closedAtMs) };
    }
    const step = nextStep(withResend(state), place, ledgerUnits, nowMs);
    await applyStep(ctx, meter, account, step, stored, nowMs);
    if (step.kind === "send") {
      const { totalUnits, version: claimed, startBeforeMs } = step;
      return { kind: "repair", facts, totalUnits, version: claimed, startBeforeMs };
    }
    const { opensAtMs } = place;
    const error =
      step.kind === "wait"
        ? waitText({ ...state, opensAtMs }, step.untilMs, nowMs)
        : "not written: the meter is closed";
    const end = { status: "error" as const, readBackUnits: null, error };
    return { kind: "judged", result: await keep(ctx, meter, account, facts, end, nowMs) };
  },
});

/** Books what became of a repair, for the sender and as evidence, in one transaction. */
export const settleRepair = internalMutation({
  args: {
    meterId: v.id("meters"),
    version: v.number(),
    totalUnits: v.number(),
    facts: factsValidator,
    outcome: outcomeValidator,
    readSentAtMs: v.number(),
    reading: v.union(readingValidator, v.null()),
  },
  returns: resultValidator,
  handler: async (ctx, { meterId, version, totalUnits, facts, outcome, readSentAtMs, reading }) => {
    const nowMs = Date.now();
    const { meter, account } = await meterAndAccount(ctx, meterId);
    const closesAtMs = await closingOf(ctx, meter);
    const repair = judgeRepair(totalUnits, facts.providerUnits, outcome, reading);
    const state = await reportStateOf(ctx, meterId);
    // What was confirmed and then not seen may have been overtaken: the reporter reads it back until it is right.
    const booked =
      repair.kind === "not_seen" && outcome.kind === "confirmed"
        ? ({ kind: "unknown", retryAfterMs: null, error: repair.error } as const)
        : outcome;
    const sent = afterSend(state, version, booked, { closesAtMs }, nowMs);
    if (!(await settleWrite(ctx, meter, sent, nowMs))) {
      const error = "another worker took over the meter before the repair finished";
      const end = { status: "error" as const, readBackUnits: null, error };
      return await keep(ctx, meter, account, facts, end, nowMs);
    }
    if (sent.kind === "settled" && booked.kind === "unknown" && reading !== null && repair.kind === "seen") {
      const read = { sentAtMs: readSentAtMs, reading };
      const settled = afterReadBack(sent.state, version, read, { closesAtMs }, nowMs);
      await applySettled(ctx, meter, settled, nowMs);
    }
    const status = statusOfRepair(repair, isAtProvider(account));
    const error = repair.kind === "not_seen" ? repair.error : null;
    const end = { status, readBackUnits: repair.readBackUnits, error };
    return await keep(ctx, meter, account, facts, end, nowMs);
  },
});

/** A meter that cannot be reconciled at all goes to a person. */
export const noteBroken = internalMutation({
  args: { meterId: v.id("meters"), detail: v.string() },
  returns: v.null(),
  handler: async (ctx, { meterId, detail }) => {
    if (await reviewBelowZero(ctx, meterId)) return null;
    const meter = await ctx.db.get(meterId);
    const accountId = meter?.accountId ?? null;
    const finding = { kind: "repeated_failure" as const, subject: meterId, accountId };
    await openReview(ctx, { ...finding, detail: `not reconciled: ${detail}`, nowMs: Date.now() });
    return null;
  },
});

function factsOf(
  { verdict, cause }: Decision,
  reading: Reading,
  sentUnits: number | null,
  ledgerUnits: number,
  counterUnits: number,
): Facts {
  return {
    ledgerUnits,
    counterUnits,
    sentUnits,
    providerUnits: reading.kind === "read" ? reading.totalUnits : null,
    verdict,
    cause: cause === null ? null : CAUSES[cause],
  };
}

/** Keeps a result as evidence; where the last row of the meter says the same already, that it was seen again. */
async function keep(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  account: Doc<"accounts">,
  facts: Facts,
  end: Pick<Doc<"evidence">, "status" | "readBackUnits" | "error">,
  nowMs: number,
  closedAtMs: number | null = null,
): Promise<Result> {
  const previous = await lastEvidence(ctx, meter._id);
  const place = { isAtProvider: isAtProvider(await providerOfMeter(ctx, meter, account)) };
  const next: Evidence = { ...facts, status: end.status, ...place };
  const last = previous === null ? null : { ...previous, ...place };
  const isSeenClosed = last !== null && closedAtMs !== null && (last.seenAtMs ?? last.atMs) >= closedAtMs;
  if (isSeenClosed && staysProven(last, next)) return { ...facts, ...end, isNew: false };
  const isNew = !isRepeat(last, next);
  if (!isNew && previous !== null) await ctx.db.patch(previous._id, { seenAtMs: nowMs });
  if (isNew && previous?.verdict === "match") await ctx.db.patch(previous._id, { supersededAtMs: nowMs });
  if (isNew) {
    const { _id: meterId, accountId } = meter;
    await ctx.db.insert("evidence", { accountId, meterId, ...facts, ...end, atMs: nowMs });
  }
  if (facts.verdict === "closed_cycle_drift") await reviewDrift(ctx, meter, facts, isNew, nowMs);
  return { ...facts, ...end, isNew };
}

function lastEvidence(ctx: Pick<QueryCtx, "db">, meterId: Id<"meters">): Promise<Doc<"evidence"> | null> {
  return ctx.db
    .query("evidence")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .order("desc")
    .first();
}
