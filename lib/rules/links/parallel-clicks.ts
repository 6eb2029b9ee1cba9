import { type CheckedClick, mayBeBilled } from "./click.ts";

/*
 * Far from a click limit, batches read the total from a snapshot, so they do not conflict. The limit stays exact:
 * 1. Such a batch bills at most B clicks, where B is the account's `parallelClickUnits`.
 * 2. A batch that leaves less than 2 × B for each counter lowers B. That writes the account, which restarts every batch
 *    in flight. So a snapshot can miss only batches that kept B.
 * 3. Of those, take the one that starts last. All that commit after its start overlap, so each has a counter of its own,
 *    because two on one counter conflict. Together they use at most half of the room that it saw.
 * A batch therefore either sees the exact total, or has room for all its clicks.
 */

/** Smaller batches would be slower than conflicting ones. */
const PARALLEL_UNITS_MIN = 4;
/** More than the largest batch, so that no batch is cut far from the limit. */
const PARALLEL_UNITS_MAX = 128;

export interface ClickQuota {
  readonly usedUnits: number;
  /** The total at which the cycle's billed clicks stop, by the limit or the spending cap. */
  readonly limitUnits: number;
  /** The counters that batches can write: 64 for each meter, and the cycle has a meter for each billing agreement. */
  readonly counterCount: number;
}

/**
 * Returns B for the quota that a batch leaves. With one meter, it is 0 for the last 512 clicks. Each of `thresholds`, in
 * percent, is approached like the limit. Two batches could otherwise pass it together, and neither would send its webhook.
 */
export function parallelUnitsFor(
  { usedUnits, limitUnits, counterCount }: ClickQuota,
  thresholds: readonly number[],
): number {
  const ahead = thresholds
    .map((percent) => (limitUnits * percent) / 100)
    .filter((units) => units > usedUnits);
  const roomUnits = Math.min(limitUnits, ...ahead) - usedUnits;
  let units = PARALLEL_UNITS_MAX;
  while (units >= PARALLEL_UNITS_MIN && roomUnits < 2 * units * counterCount) units /= 2;
  return units >= PARALLEL_UNITS_MIN ? units : 0;
}

/** Returns the leading clicks that can bill at most `parallelUnits`. With 0, it returns all. */
export function leadingParallelClicks(
  clicks: readonly CheckedClick[],
  parallelUnits: number,
): readonly CheckedClick[] {
  const next = clicks.filter(({ seen, served }) => mayBeBilled(seen.class, served))[parallelUnits];
  return parallelUnits === 0 || next === undefined ? clicks : clicks.slice(0, clicks.indexOf(next));
}
