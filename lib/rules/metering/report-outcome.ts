import {
  CYCLE_MISMATCH_MS_MAX,
  FLUSH_EVERY_MS,
  FLUSH_SPAN_MS,
  LATE_WRITE_WINDOW_MS,
  REVIEW_AFTER_ATTEMPTS,
  newUnconfirmedWrite,
  reportRetryDelayMs,
  type ReportState,
} from "./report-state.ts";
import type { DeferredTotal } from "../billing/provider.ts";
import { WAIT_MS_MAX } from "../../shared/due.ts";

interface UnconfirmedAttempt {
  readonly retryAfterMs: number | null;
  readonly error: string;
  /** See `ReportState.unsure`. */
  readonly isResultKnown?: true;
}

/** The outcome of sending a total. `not_started` means that the deadline for starting the write had passed. */
export type SendOutcome =
  | { readonly kind: "confirmed" }
  | {
      readonly kind: "failed";
      readonly retryAfterMs: number | null;
      readonly error: string;
      /** The provider refused a total of 0. */
      readonly isZeroRejected?: true;
    }
  | ({ readonly kind: "unknown" } & UnconfirmedAttempt)
  | { readonly kind: "not_started" }
  | DeferredTotal;

/** The provider client's result for a write to a meter. */
export type MeterWriteResult =
  | { readonly kind: "written" | "already_there" }
  | {
      readonly kind: "failed";
      readonly committed: "no" | "unknown";
      readonly retryAfterMs: number | null;
      readonly message: string;
      /** The provider responded with 503, which almost always means that it did not process the request. */
      readonly isUnavailable?: boolean;
    };

/**
 * Converts the client's result to an outcome. A write that the provider already has counts as confirmed, and one that
 * may have been applied is unknown.
 */
export function outcomeOf(writeResult: MeterWriteResult): SendOutcome {
  if (writeResult.kind !== "failed") return { kind: "confirmed" };
  const { committed, retryAfterMs, message: error } = writeResult;
  if (committed === "no") return { kind: "failed", retryAfterMs, error };
  return { kind: "unknown", retryAfterMs, error, ...(writeResult.isUnavailable && { isResultKnown: true }) };
}

export type ReportUpdate =
  | {
      readonly kind: "settled";
      readonly state: ReportState;
      /** If set, the meter must be queued for the reporter, and is not due before this instant. */
      readonly markNotBeforeMs: number | null;
      /** Whether a review must be open, because the meter has failed at least ten times in a row. */
      readonly review: boolean;
      /** Retrying is unlikely to help and the customer is over-billed, so a review opens at once. */
      readonly isZeroRejected?: true;
    }
  /** Another sender has claimed the meter since, so this outcome is not stored. */
  | { readonly kind: "stale" };

/**
 * Applies the outcome of the send with this `version` to the report state. An outcome that arrives after the lease has
 * expired still counts, unless another sender has claimed the meter.
 */
export function applySendOutcome(
  state: ReportState,
  version: number,
  outcome: SendOutcome,
  meter: { readonly closesAtMs: number },
  nowMs: number,
): ReportUpdate {
  const { pending } = state;
  if (pending?.version !== version) return { kind: "stale" };
  const finished: ReportState = { ...state, pending: null };
  switch (outcome.kind) {
    case "not_started":
      return settled({ ...finished, resend: true }, nowMs);
    case "deferred": {
      const notBeforeMs = Math.min(Math.max(outcome.untilMs, nowMs + FLUSH_EVERY_MS), nowMs + WAIT_MS_MAX);
      return settled({ ...finished, resend: true, attempts: 0, notBeforeMs, error: null }, notBeforeMs);
    }
    case "confirmed":
      // If the response arrived after the meter closed, the write may have been counted in either cycle.
      if (nowMs >= meter.closesAtMs) {
        const error = "the provider responded after the meter had closed";
        return settleUnknown(finished, { retryAfterMs: null, error }, meter, nowMs);
      }
      return settleConfirmed(finished, pending.totalUnits, meter, nowMs);
    case "failed": {
      const attempts = state.attempts + 1;
      const notBeforeMs = nowMs + waitFor(attempts, outcome.retryAfterMs, meter, nowMs);
      const failed = {
        ...finished,
        lastOutcome: "failed",
        attempts,
        notBeforeMs,
        error: outcome.error,
      } as const;
      const result = settled(failed, notBeforeMs);
      return outcome.isZeroRejected ? { ...result, isZeroRejected: true } : result;
    }
    case "unknown":
      return settleUnknown(finished, outcome, meter, nowMs);
  }
}

export type MeterReading =
  | { readonly kind: "read"; readonly totalUnits: number; readonly isMinimum?: true }
  | { readonly kind: "unreadable"; readonly error: string };

/** Whether a reading is the result of writing this total. A provider that rejects 0 shows its minimum instead. */
export function showsTotal(reading: MeterReading | null, writtenUnits: number | null): boolean {
  if (reading?.kind !== "read") return false;
  return reading.totalUnits === writtenUnits || (writtenUnits === 0 && reading.isMinimum === true);
}

/**
 * Confirms a write that got no response, if a read of the provider shows the total that was written. `unsure` stays
 * set, because an older, delayed write could still overwrite that total.
 */
export function confirmFromReading(state: ReportState, reading: MeterReading, atMs: number): ReportState {
  const { lastOutcome, lastTotalUnits } = state;
  if (lastOutcome !== "unknown" || lastTotalUnits === null || !showsTotal(reading, lastTotalUnits))
    return state;
  return { ...state, confirmed: { totalUnits: lastTotalUnits, atMs }, lastOutcome: "confirmed", error: null };
}

/**
 * Returns the report state of a closed meter whose total at the provider matches the ledger. The meter is never written
 * again, so that total counts as confirmed regardless of earlier outcomes.
 */
export function withFinalTotal(state: ReportState, totalUnits: number, atMs: number): ReportState {
  if (state.lastOutcome === "confirmed" && state.confirmed?.totalUnits === totalUnits) return state;
  const confirmed = { totalUnits, atMs };
  return { ...state, confirmed, lastTotalUnits: totalUnits, lastOutcome: "confirmed", error: null };
}

/**
 * Applies a read-back that was sent at `sentAtMs` to the report state. If the meter shows another total or cannot be
 * read, the total is written again. The meter stays queued until it shows the right total at a time when no delayed
 * write can still arrive.
 */
export function applyReadBack(
  state: ReportState,
  version: number,
  read: { readonly sentAtMs: number; readonly reading: MeterReading },
  meter: { readonly closesAtMs: number },
  nowMs: number,
): ReportUpdate {
  const { pending, lastTotalUnits } = state;
  if (state.version !== version || pending !== null || state.unsure === null) return { kind: "stale" };
  const { readerUntilMs: _, ...unsure } = state.unsure;
  const { seenAtMs: _seen, ...unseen } = unsure;
  const { reading, sentAtMs } = read;
  if (lastTotalUnits !== null && showsTotal(reading, lastTotalUnits)) {
    const confirmed = { totalUnits: lastTotalUnits, atMs: sentAtMs };
    const right: ReportState = { ...state, confirmed, lastOutcome: "confirmed", error: null };
    const readAgain = (atMs: number, seen: object): ReportUpdate =>
      settled({ ...right, unsure: { ...unsure, ...seen, readNotBeforeMs: atMs } }, atMs);
    const landedByMs = unsure.sinceMs + LATE_WRITE_WINDOW_MS;
    if (sentAtMs < landedByMs) return readAgain(landedByMs, {});
    // If the clock was set forward, the wait for a delayed write was too short and the write could still arrive. So
    // wait `LATE_WRITE_WINDOW_MS` a second time, and read again.
    const seenAtMs = unsure.seenAtMs ?? sentAtMs;
    const provenByMs = seenAtMs + LATE_WRITE_WINDOW_MS;
    if (sentAtMs < provenByMs) return readAgain(provenByMs, { seenAtMs });
    return settled({ ...right, unsure: null, attempts: 0, notBeforeMs: 0 }, null);
  }
  if (reading.kind === "read" && state.lastOutcome === "unknown") {
    // The write that got no response has not arrived. That failure was already counted, so `attempts` does not
    // increase.
    const notBeforeMs = Math.max(nowMs, state.notBeforeMs);
    const readNotBeforeMs = Math.max(unsure.readNotBeforeMs, notBeforeMs);
    const lost = {
      ...state,
      resend: true,
      notBeforeMs,
      unsure: { ...unseen, readNotBeforeMs },
    };
    return settled(lost, notBeforeMs);
  }
  const attempts = state.attempts + 1;
  const error =
    reading.kind === "read"
      ? `the meter showed ${reading.totalUnits} after ${lastTotalUnits} was written`
      : reading.error;
  // A wrong total is overwritten at once the first time. If the meter keeps changing or cannot be read, retries back
  // off.
  const waitMs = reading.kind === "read" && state.attempts <= 1 ? 0 : backoffWait(attempts, meter, nowMs);
  const notBeforeMs = nowMs + waitMs;
  const readNotBeforeMs = Math.max(unsure.readNotBeforeMs, notBeforeMs);
  return settled(
    { ...state, resend: true, attempts, notBeforeMs, error, unsure: { ...unseen, readNotBeforeMs } },
    notBeforeMs,
  );
}

function settleConfirmed(
  state: ReportState,
  totalUnits: number,
  meter: { readonly closesAtMs: number },
  nowMs: number,
): ReportUpdate {
  const confirmed = { totalUnits, atMs: nowMs };
  const written: ReportState = { ...state, confirmed, lastOutcome: "confirmed", notBeforeMs: 0, error: null };
  // Keep the failure count while an older write may still arrive. Retries then back off if the meter never shows the
  // correct total.
  const next = state.unsure === null ? { ...written, attempts: 0 } : written;
  // If the meter is about to close, a provider whose clock is ahead may have counted this write in its next cycle.
  // There is no time left to verify the write with two read-backs, so flag it as unsure. The next cycle's meter is then
  // checked instead.
  const unsure =
    nowMs < meter.closesAtMs - CYCLE_MISMATCH_MS_MAX
      ? state.unsure
      : { sinceMs: nowMs, readNotBeforeMs: state.unsure?.readNotBeforeMs ?? meter.closesAtMs };
  return settled({ ...next, unsure }, unsure?.readNotBeforeMs ?? null);
}

function settleUnknown(
  state: ReportState,
  outcome: UnconfirmedAttempt,
  meter: { readonly closesAtMs: number },
  nowMs: number,
): ReportUpdate {
  const attempts = state.attempts + 1;
  const notBeforeMs = nowMs + waitFor(attempts, outcome.retryAfterMs, meter, nowMs);
  const isResultKnown = outcome.isResultKnown && (state.unsure === null || state.unsure.isResultKnown);
  const unsure = { ...newUnconfirmedWrite(nowMs), ...(isResultKnown && { isResultKnown }) };
  return settled(
    { ...state, lastOutcome: "unknown", unsure, attempts, notBeforeMs, error: outcome.error },
    unsure.readNotBeforeMs,
  );
}

/**
 * Returns the wait before the next attempt. A provider's `Retry-After` is honoured, up to the longest wait that is not
 * treated as a clock error.
 */
function waitFor(
  attempts: number,
  retryAfterMs: number | null,
  meter: { readonly closesAtMs: number },
  nowMs: number,
): number {
  return Math.min(Math.max(backoffWait(attempts, meter, nowMs), retryAfterMs ?? 0), WAIT_MS_MAX);
}

/**
 * Returns the backoff delay, shortened so that it ends when the flushes (the frequent reports just before a meter
 * closes) start. The provider may have recovered by then, and usage that is not sent before the meter closes becomes
 * late usage.
 */
function backoffWait(
  attempts: number,
  { closesAtMs }: { readonly closesAtMs: number },
  nowMs: number,
): number {
  const waitMs = reportRetryDelayMs(attempts);
  if (nowMs >= closesAtMs) return waitMs;
  return Math.min(waitMs, Math.max(FLUSH_EVERY_MS, closesAtMs - FLUSH_SPAN_MS - nowMs));
}

function settled(
  state: ReportState,
  markNotBeforeMs: number | null,
): Extract<ReportUpdate, { kind: "settled" }> {
  const review = state.attempts >= REVIEW_AFTER_ATTEMPTS && state.error !== null;
  return { kind: "settled", state, markNotBeforeMs, review };
}
