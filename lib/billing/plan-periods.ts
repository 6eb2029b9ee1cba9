/** A customer's time on one local plan, which a plan change ended at `untilMs`. */
export interface PlanPeriod {
  readonly untilMs: number;
  readonly nextPlanKey: string | null;
  readonly _creationTime: number;
}

export interface TimedUsage {
  readonly atMs: number;
  /** When its job started. */
  readonly sinceMs?: number;
  /** The creation time of its entry, which orders it against a change in the same millisecond. Absent for a new entry. */
  readonly recordedAtMs?: number;
}

/**
 * The ended period that usage belongs to, or undefined for the one after all of them. A job belongs to the plan at its
 * end. If the plan was removed while it ran, it stays with that plan, so that cancelling does not make it free.
 */
export function periodOf<Period extends PlanPeriod>(
  periods: readonly Period[],
  { atMs, sinceMs = Infinity, recordedAtMs = Infinity }: TimedUsage,
): Period | undefined {
  const contains = ({ untilMs, _creationTime }: Period): boolean =>
    atMs < untilMs || (atMs === untilMs && recordedAtMs < _creationTime);
  const previous = periods.findLast((period) => !contains(period));
  return previous?.nextPlanKey === null && sinceMs <= previous.untilMs ? previous : periods.find(contains);
}
