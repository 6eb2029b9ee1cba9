import { DAY_MS } from "../../shared/durations.ts";
import { cycleAt, type CycleRestart, CYCLES_PER_MONTH_MAX, cyclesOfMonth } from "../billing/cycle.ts";
import type { ProviderPeriod } from "../billing/provider.ts";
import { CYCLE_MISMATCH_MS_MAX } from "./report-state.ts";

const MONTHS_BETWEEN_LEAP_DAYS = 48;
const DAYS_PER_YEAR = 365;

/** The end of a longer trial is left to the drift check, which saves a daily request for most meters. */
export const HIDDEN_TRIAL_MS_MAX: number = 92 * DAY_MS;

/**
 * How to make the cycles end with the provider's periods. "restart" starts a cycle where the period began. If a
 * cycle has started then or since, "shorten" ends that one with the period, because its name is already on budgets and entries.
 */
export interface CycleAlignment {
  readonly kind: "restart" | "shorten";
  readonly anchorMs: number;
}

type Span = Pick<ProviderPeriod, "startMs" | "endMs">;

/** An agreement's period as last read. If the provider showed none, `startMs` is the time of that read. */
export interface KnownPeriod {
  readonly startMs: number;
  readonly endMs: number | null;
}

/**
 * How a period relates to the one that was known. A "first" period can be a trial. An "early" one began before the known
 * one was due to end, as happens after a trial that the provider did not show as a period.
 */
export type PeriodSequence = "first" | "early" | "regular";

export function sequenceOf(known: KnownPeriod | undefined, { startMs }: Span): PeriodSequence {
  if (known === undefined) return "first";
  const isLater = startMs > known.startMs + CYCLE_MISMATCH_MS_MAX;
  if (isLater && startMs < (known.endMs ?? Infinity) - CYCLE_MISMATCH_MS_MAX) return "early";
  return known.endMs === null ? "first" : "regular";
}

/** Returns the trial that a period is, or that ended with its early start. */
export function trialShownBy(known: KnownPeriod | undefined, { startMs, endMs }: Span): Span | undefined {
  const sequence = sequenceOf(known, { startMs, endMs });
  if (sequence === "early") return { startMs: known!.startMs, endMs: startMs };
  return sequence === "first" && hasTrialLength({ startMs, endMs }) ? { startMs, endMs } : undefined;
}

/** Whether the cycle that ends at `cycleEndMs` is part of this trial. */
export function isInTrial(trial: Span | undefined, cycleEndMs: number): boolean {
  return trial !== undefined && cycleEndMs > trial.startMs && cycleEndMs <= trial.endMs;
}

/** Whether a period has the length of a trial: a number of days that is neither a month nor a year. */
export function hasTrialLength(period: Span): boolean {
  const lengthMs = period.endMs - period.startMs;
  const days = Math.round(lengthMs / DAY_MS);
  return isNear(lengthMs, days * DAY_MS) && days < DAYS_PER_YEAR && monthlyAnchorOf(period) === undefined;
}

/**
 * Returns undefined unless the period is a month. One that starts on April 30 can be anchored on the 30th or the 31st,
 * and its end shows which.
 */
export function monthlyAnchorOf({ startMs, endMs }: Span): number | undefined {
  return [startMs, endMs].find((candidateMs) => {
    const month = cycleAt(candidateMs, startMs);
    return month.startMs === startMs && isNear(month.endMs, endMs);
  });
}

const isNear = (oneMs: number, otherMs: number): boolean => Math.abs(oneMs - otherMs) < CYCLE_MISMATCH_MS_MAX;

/** Returns null if the cycles already match the period, or cannot follow it. */
export function alignmentFor(
  schedule: { readonly cycleAnchorMs: number; readonly cycleRestarts?: readonly CycleRestart[] },
  period: Span,
  nowMs: number,
  sequence: PeriodSequence = "regular",
): CycleAlignment | null {
  const { cycleAnchorMs, cycleRestarts = [] } = schedule;
  const { startMs, endMs } = period;
  const isCurrent = startMs <= nowMs + CYCLE_MISMATCH_MS_MAX && nowMs < endMs;
  if (!isCurrent || cycleRestarts.some(({ atMs }) => atMs >= startMs)) return null;
  // The months count from a trial's end.
  const isTrial = sequence === "first" && hasTrialLength(period);
  const anchorMs = isTrial ? endMs : monthlyAnchorOf(period);
  if (anchorMs === undefined) return null;
  const startsCycle = startMs === cycleAt(schedule, startMs).startMs;
  const endsCycle = isNear(endMs, cycleAt(schedule, endMs + CYCLE_MISMATCH_MS_MAX).startMs);
  if (endsCycle && (startsCycle || isTrial)) return null;
  const isShifted = !isTrial && !startsCycle && sequence !== "early";
  if (isShifted && staysWithinADay(cycleAnchorMs, anchorMs)) return null;

  const open = cycleAt(schedule, nowMs);
  const isLate = open.startMs >= startMs;
  const restart: CycleRestart = isLate
    ? { atMs: open.startMs, anchorMs: cycleAnchorMs, isAtBorder: true }
    : { atMs: startMs, anchorMs: cycleAnchorMs };
  const aligned = { cycleAnchorMs: anchorMs, cycleRestarts: [...cycleRestarts, restart] };
  // Each cycle has its own allowance, so this also bounds what a customer gains by switching plans back and forth.
  if (cyclesOfMonth(aligned, cycleAt(null, restart.atMs).name).length > CYCLES_PER_MONTH_MAX) return null;
  return { kind: isLate ? "shorten" : "restart", anchorMs };
}

/**
 * Whether every period starts within a day after a cycle, as a late renewal does. Short months can break that: with
 * cycles from the 30th at 20:00 and periods from the 31st at 09:00, two cycles end in the period from November 30.
 */
function staysWithinADay(cycleAnchorMs: number, periodAnchorMs: number): boolean {
  let startMs = periodAnchorMs;
  for (let month = 0; month < MONTHS_BETWEEN_LEAP_DAYS; month += 1) {
    if (startMs - cycleAt(cycleAnchorMs, startMs).startMs > DAY_MS) return false;
    startMs = cycleAt(periodAnchorMs, startMs).endMs;
  }
  return true;
}
