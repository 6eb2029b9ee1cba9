/*
 * New included units do not pay for earlier overage, and so neither does a refund of the usage that spent them. A budget
 * therefore lists the overage that it had whenever included usage followed overage, and each entry stores how long that
 * list was.
 */

/** Bounds the budget's row. Later overage is not listed, so a refund can remove it. */
const LISTED_MAX = 100;

interface WithOverage {
  readonly usedUnits: number;
  readonly includedUnits?: number;
  readonly earlierOverage?: number[];
}

interface Entry {
  readonly overageCount?: number;
}

const overageOf = ({ usedUnits, includedUnits = 0 }: WithOverage): number => usedUnits - includedUnits;

/** Returns a budget's `earlierOverage` for included usage that it is about to count. */
export function overageBeforeIncluded(budget: WithOverage): number[] | undefined {
  const { earlierOverage: listed = [] } = budget;
  const isNew = overageOf(budget) !== (listed.at(-1) ?? 0) && listed.length < LISTED_MAX;
  return isNew ? [...listed, overageOf(budget)] : budget.earlierOverage;
}

/** Returns the most billable units that a refund of the entry can remove. */
export function removableUnitsOf(budget: WithOverage, { overageCount = 0 }: Entry): number {
  const earlierUnits = budget.earlierOverage?.[overageCount - 1];
  return earlierUnits ? Math.max(0, overageOf(budget) - earlierUnits) : Infinity;
}

/** Returns a budget's `earlierOverage` after a refund of the entry has removed `units` of its overage. */
export function overageAfterRefund(
  { earlierOverage }: WithOverage,
  { overageCount = 0 }: Entry,
  units: number,
): number[] | undefined {
  const earlierUnits = earlierOverage?.[overageCount - 1] ?? 0;
  return earlierOverage?.map((listedUnits, index) =>
    index < overageCount ? listedUnits : Math.max(earlierUnits, listedUnits - units),
  );
}
