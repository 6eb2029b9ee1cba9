import type { Period, Timeline } from "./timeline.ts";

/* Finds the timeline periods (spans with unchanged terms) that can price a job. */

export interface Admission {
  readonly startedAtMs: number;
  /** When the job was admitted, on the same scale as the `order` in which changes were written. */
  readonly order: number;
  /**
   * Whether the job could have been admitted under the terms of a timeline period. Times alone cannot decide, because a
   * change can be dated before an admission but commit after it.
   */
  matches(period: Period): boolean;
}

/**
 * Returns the timeline periods (spans with unchanged terms) from a job's admission until now. `timelines` has one
 * timeline for each cycle that the job ran in, oldest first.
 */
export function periodsOfJob(timelines: readonly Timeline[], admission: Admission): Period[] {
  const [first = [], ...later] = timelines;
  // Skip the unbilled timeline periods of later cycles. If a customer leaves a plan just as a cycle begins, the edits
  // that were deferred to that cycle do not apply.
  const periods = [...first, ...later.flat().filter(({ billed }) => billed !== null)];
  const admitted = periods.findLastIndex(
    (period) => period.cause !== null && beganBefore(period, admission) && admission.matches(period),
  );
  return periods.slice(Math.max(0, admitted));
}

function beganBefore({ cause, fromMs }: Period, { startedAtMs, order }: Omit<Admission, "matches">): boolean {
  if (cause === null) return fromMs <= startedAtMs;
  return cause.order < order || (cause.isScheduled === true && cause.fromMs <= startedAtMs);
}

/**
 * Drops the versions of the first plan that ended before the admission. If a correction has replaced a job's plan, its
 * periods start at the mistake, and the right plan can have been edited since.
 */
export function fromVersionAtAdmission(
  periods: readonly Period[],
  admission: Omit<Admission, "matches">,
): Period[] {
  const next = periods.findIndex(
    (period) => period.planKey !== periods[0]?.planKey || !beganBefore(period, admission),
  );
  return periods.slice(next < 0 ? -1 : Math.max(0, next - 1));
}

/** Returns the timeline period with which each stay on a plan ended. A trial counts as a plan of its own. */
export function lastPeriodOfEachPlan(periods: readonly Period[]): Period[] {
  return periods.filter(({ planKey, isTrial }, index) => {
    const next = periods[index + 1];
    return next === undefined || next.planKey !== planKey || next.isTrial !== isTrial;
  });
}
