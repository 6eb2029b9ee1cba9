/** An agreement's billing periods. A meter starts at 0 in each. */
import { cycleAt } from "../../rules/billing/cycle.ts";

export interface Schedule {
  /** The time from which months are counted. After a trial, that is the trial's end. */
  readonly anchorMs: number;
  /** Set if the agreement starts with a trial, which is one period however long it is. */
  readonly trialStartMs?: number;
}

export interface Period {
  readonly startMs: number;
  readonly endMs: number;
}

/** During a trial, an agreement shows the trial, the month in progress since its start, or no period. */
export type TrialPeriod = "trial" | "month" | "none";

export function periodAt({ anchorMs, trialStartMs }: Schedule, atMs: number): Period {
  const isTrial = trialStartMs !== undefined && atMs < anchorMs;
  return isTrial ? { startMs: trialStartMs, endMs: anchorMs } : cycleAt(anchorMs, atMs);
}

/** The period that the list of agreements reports. */
export function listedPeriodAt(schedule: Schedule, trialPeriod: TrialPeriod, atMs: number): Period | null {
  const period = periodAt(schedule, atMs);
  if (period.startMs !== schedule.trialStartMs || trialPeriod === "trial") return period;
  return trialPeriod === "month" ? cycleAt(period.startMs, atMs) : null;
}
