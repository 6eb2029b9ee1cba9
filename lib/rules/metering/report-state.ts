import { backoffMs } from "../../shared/backoff.ts";
import { isDue, latestPlausibleDueMs } from "../../shared/due.ts";
import { MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";

/** The reporter's limits: queued meters per round, the duration of a run, and concurrent sends. */
export const METERS_PER_ROUND = 100;
export const REPORTER_RUN_MS = 50 * SECOND_MS;
export const SEND_CONCURRENCY = 10;

/** The provider client's timeout. A write that times out may still have been applied. */
export const REQUEST_TIMEOUT_MS = 5 * SECOND_MS;
/** How long a sender holds a meter. The lease allows for a write and a repair's read-back, with their retries. */
export const SEND_LEASE_MS = 30 * SECOND_MS;
/** The provider may still apply a timed-out write this much later. Only a read-back after that time is conclusive. */
export const LATE_WRITE_WINDOW_MS = 45 * SECOND_MS;

/** From this long before a meter closes, its total is sent every `FLUSH_EVERY_MS`. */
export const FLUSH_SPAN_MS = 2 * MINUTE_MS;
export const FLUSH_EVERY_MS = 5 * SECOND_MS;
/** No write starts within this time before a meter closes, because the write would be counted in the next cycle. */
export const BOUNDARY_GUARD_MS = SECOND_MS;

/**
 * How far the provider's clock or cycle start may differ from Holdfast's. Within this time of a cycle boundary, the
 * provider may be in a different cycle.
 */
export const CYCLE_MISMATCH_MS_MAX = MINUTE_MS;

const WAIT_FIRST_MS = 5 * SECOND_MS;
const WAIT_MAX_MS = 15 * MINUTE_MS;
/** A review opens after this many consecutive failures. */
export const REVIEW_AFTER_ATTEMPTS = 10;

/** A total that a sender is about to write or is writing. */
export interface PendingTotalWrite {
  readonly totalUnits: number;
  readonly version: number;
  readonly leaseExpiresAtMs: number;
}

/** The state of reporting one meter's total to the provider. */
export interface ReportState {
  /**
   * The number of the last claim, which orders the writes. Totals cannot order them, because a correction can lower the
   * total.
   */
  readonly version: number;
  /** The last total that the provider is known to have had, and since when. */
  readonly confirmed: { readonly totalUnits: number; readonly atMs: number } | null;
  readonly pending: PendingTotalWrite | null;
  /** The total of the last attempt, whatever its outcome. Null before the first. */
  readonly lastTotalUnits: number | null;
  readonly lastOutcome: "none" | "confirmed" | "failed" | "unknown";
  /**
   * Set while a write may still be applied late, or may be counted in the wrong cycle. That is the case after an
   * attempt without a response, and after a response within `CYCLE_MISMATCH_MS_MAX` of the meter's closing, when the
   * provider may already be in its next cycle.
   *
   * It is cleared after two read-backs show the last total. The first must be sent at least `LATE_WRITE_WINDOW_MS` after
   * `sinceMs`, and the second at least `LATE_WRITE_WINDOW_MS` after the first.
   * - `sinceMs`: when the attempt ended.
   * - `seenAtMs`: when the first of the two read-backs was sent.
   * - `readerUntilMs`: the end of one reader's claim on the read-back. The claim keeps concurrent readers from counting
   *   one failure several times.
   * - `isResultKnown`: Every attempt either got a 503, or was confirmed and read back. Holdfast still checks the meter,
   *   but screens show the last total that it read.
   */
  readonly unsure: {
    readonly sinceMs: number;
    readonly readNotBeforeMs: number;
    readonly seenAtMs?: number;
    readonly readerUntilMs?: number;
    readonly isResultKnown?: true;
  } | null;
  /** The total has to be written again, even if it is the one written last. */
  readonly resend: boolean;
  /** The number of consecutive failures. */
  readonly attempts: number;
  /** The earliest time of the next write, or 0 for immediately. */
  readonly notBeforeMs: number;
  readonly error: string | null;
}

/** The state of a meter that has never been reported. */
export const INITIAL_REPORT_STATE: ReportState = {
  version: 0,
  confirmed: null,
  pending: null,
  lastTotalUnits: null,
  lastOutcome: "none",
  unsure: null,
  resend: false,
  attempts: 0,
  notBeforeMs: 0,
  error: null,
};

export interface LastSentTotal {
  readonly totalUnits: number;
  /** Null until the provider has confirmed the total. */
  readonly confirmedAtMs: number | null;
}

/**
 * Returns the last total that was sent. If the provider rejected that total, the previous confirmed total is returned
 * instead.
 */
export function lastSentTotal({ confirmed, lastOutcome, lastTotalUnits }: ReportState): LastSentTotal | null {
  if (lastOutcome === "unknown" && lastTotalUnits !== null)
    return { totalUnits: lastTotalUnits, confirmedAtMs: null };
  return confirmed === null ? null : { totalUnits: confirmed.totalUnits, confirmedAtMs: confirmed.atMs };
}

/**
 * Applies the expiry of a send's lease to a stored state. The sender is presumed dead, and the outcome of its write is
 * unknown. The reporter also picks up meters with an expired lease, so a crash loses nothing.
 */
export function withLeaseExpiry(stored: ReportState, nowMs: number): ReportState {
  const state = withoutOldClock(stored, nowMs);
  const { pending } = state;
  if (pending === null || !isDue(pending.leaseExpiresAtMs, nowMs)) return state;
  return {
    ...state,
    pending: null,
    lastOutcome: "unknown",
    unsure: newUnconfirmedWrite(Math.min(pending.leaseExpiresAtMs, nowMs)),
    resend: true,
    attempts: state.attempts + 1,
    error: "the sender stopped before recording the result of its write",
  };
}

/**
 * Resets times that are too far in the future because the clock was set back. An unconfirmed write is treated as made
 * now, and other waits end.
 */
function withoutOldClock(state: ReportState, nowMs: number): ReportState {
  const { notBeforeMs, unsure } = state;
  const lastMs = latestPlausibleDueMs(nowMs);
  const isUnsureAhead = Object.values(unsure ?? {}).some((atMs) => typeof atMs === "number" && atMs > lastMs);
  if (notBeforeMs <= lastMs && !isUnsureAhead) return state;
  return {
    ...state,
    notBeforeMs: notBeforeMs > lastMs ? 0 : notBeforeMs,
    unsure: isUnsureAhead ? newUnconfirmedWrite(nowMs) : unsure,
  };
}

/** Forces the next step to write the total, even if it was written last. The reconciler's repairs use this. */
export function withForcedRewrite(state: ReportState): ReportState {
  return { ...state, resend: true };
}

/**
 * Returns the report state for the next cycle's meter. Use it when a write to the previous cycle's meter may have been
 * applied after the cycle ended. The next meter's total is then written again, and read back until it is correct.
 */
export function withCrossCycleWrite(state: ReportState, nowMs: number): ReportState {
  return { ...state, resend: true, unsure: newUnconfirmedWrite(nowMs) };
}

/** Clears a closed meter's unconfirmed write. The next cycle's meter now checks where that write was counted. */
export function withoutUnconfirmedWrite(state: ReportState): ReportState {
  return { ...state, unsure: null };
}

export function newUnconfirmedWrite(sinceMs: number): NonNullable<ReportState["unsure"]> {
  return { sinceMs, readNotBeforeMs: sinceMs + REQUEST_TIMEOUT_MS };
}

/** Returns the wait after a number of consecutive failures: 5 seconds, doubling up to 15 minutes. */
export function reportRetryDelayMs(attempts: number): number {
  return backoffMs(attempts, WAIT_FIRST_MS, WAIT_MAX_MS);
}

/**
 * Returns when the next flush is due for a meter that closes at `closesAtMs`, or null if it is too late to start a
 * write.
 */
export function nextFlushMs(closesAtMs: number, nowMs: number): number | null {
  const firstMs = closesAtMs - FLUSH_SPAN_MS;
  if (nowMs < firstMs) return firstMs;
  // The last flush is as late as possible, with a margin for the calls that precede the write.
  const lastMs = closesAtMs - 2 * BOUNDARY_GUARD_MS;
  const dueMs = Math.min(nowMs + FLUSH_EVERY_MS, lastMs);
  return dueMs > nowMs ? dueMs : null;
}
