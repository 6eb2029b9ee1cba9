import { type Cycle, cycleAt, type CycleRestart } from "../billing/cycle.ts";
import { MINUTE_MS } from "../../shared/durations.ts";

/** A total that a provider counts separately. These four fields identify it. */
export interface Meter {
  readonly accountId: string;
  /** Null for usage under no billing agreement, which is recorded but not reported. */
  readonly agreementId: string | null;
  readonly feature: string;
  /** Such as "2026-10". */
  readonly cycle: string;
}

/** A billing agreement (subscription) is active from `fromMs` up to, but not including, `untilMs`. */
export interface AgreementSpan {
  readonly agreementId: string;
  readonly fromMs: number;
  readonly untilMs: number | null;
  /**
   * Set if the start is the time of the last read that found no billing agreement. That time is from Holdfast's clock,
   * so no tolerance for clock skew applies.
   */
  readonly isStartRead?: true;
}

/** The parts of an account that decide which meter an entry belongs to. */
export interface MeteredAccount {
  readonly accountId: string;
  readonly anchorMs: number | null;
  readonly restarts?: readonly CycleRestart[];
  readonly agreements: readonly AgreementSpan[];
}

/**
 * Returns the meter for usage at `atMs`. For a job, also pass its start time as `sinceMs`. Throws `RangeError` for an
 * invalid instant.
 */
export type MeterFinder = (atMs: number, sinceMs?: number) => Meter;

/** The tolerated clock skew. Billing agreements start by the provider's clock, and usage is dated by Holdfast's. */
const CLOCK_SKEW_MS = MINUTE_MS;

export function meterKey({ accountId, agreementId, feature, cycle }: Meter): string {
  return JSON.stringify([accountId, agreementId, feature, cycle]);
}

/**
 * The billing agreement (subscription) that is active at an instant, or null. A new agreement can be known before the
 * end of the old one, so the latest start wins, then the greater id. The result does not depend on the order of the
 * list.
 */
export function agreementAt(agreements: readonly AgreementSpan[], atMs: number): string | null {
  let found: AgreementSpan | null = null;
  for (const span of agreements) {
    if (atMs < span.fromMs || atMs >= (span.untilMs ?? Infinity)) continue;
    if (found === null || isLater(span, found)) found = span;
  }
  return found?.agreementId ?? null;
}

/**
 * Returns the earliest time at which an entry may have to move to another meter, if billing agreements (subscriptions)
 * changed with effect from `changedMs`.
 */
export function earliestAffectedMs(changedMs: number): number {
  return changedMs - CLOCK_SKEW_MS;
}

/**
 * Returns a function that finds the meter for an instant. It caches the last cycle, because computing that is most of
 * the work and a batch usually shares one.
 */
export function meterFinder(
  { accountId, agreements, anchorMs, restarts }: MeteredAccount,
  feature: string,
): MeterFinder {
  const schedule = anchorMs === null ? null : { cycleAnchorMs: anchorMs, cycleRestarts: restarts };
  let cycle: Cycle | null = null;
  return (atMs, sinceMs = atMs) => {
    const countedMs = countedAtMs(agreements, atMs, sinceMs);
    if (cycle === null || !(countedMs >= cycle.startMs && countedMs < cycle.endMs))
      cycle = cycleAt(schedule, countedMs);
    return { accountId, agreementId: agreementAt(agreements, countedMs), feature, cycle: cycle.name };
  };
}

/**
 * Returns the instant that decides which billing agreement bills the usage. That is normally `atMs`. If no agreement
 * was active then:
 * - If an agreement starts within the tolerated clock skew, the usage counts at that start.
 * - Otherwise, a job counts at the end of the last agreement that was active while the job ran, so that cancelling does
 *   not make the job free.
 */
export function countedAtMs(agreements: readonly AgreementSpan[], atMs: number, sinceMs: number): number {
  if (agreementAt(agreements, atMs) !== null) return atMs;
  const starts = agreements.flatMap(({ fromMs, untilMs, isStartRead }) =>
    fromMs > atMs && fromMs < (untilMs ?? Infinity) && !isStartRead ? fromMs : [],
  );
  const nextStartMs = Math.min(...starts);
  if (nextStartMs - atMs <= CLOCK_SKEW_MS) return nextStartMs;
  const ends = agreements.flatMap(({ fromMs, untilMs }) =>
    untilMs !== null && untilMs > Math.max(fromMs, sinceMs) && untilMs <= atMs ? untilMs : [],
  );
  return ends.length === 0 ? atMs : Math.max(...ends) - 1;
}

function isLater(one: AgreementSpan, other: AgreementSpan): boolean {
  return one.fromMs === other.fromMs ? one.agreementId > other.agreementId : one.fromMs > other.fromMs;
}
