import { type Infer, v } from "convex/values";
import { sumUnits } from "./audit.ts";
import { takeUnitsInOrder } from "./quota.ts";
import type { UsageParts } from "../ledger/parts.ts";

/*
 * New included units do not pay for earlier overage, and so neither does a refund of the usage that spent them. A run
 * begins whenever included usage follows overage, and a refund removes only the overage of its own run and later ones.
 * The usage before the first run needs no record, because a refund of it can remove any overage.
 */

/** Bounds the budget's row. The last run continues after this many. */
const RUNS_MAX = 100;

/** An entry's run, and a name for the statement line that bills it. */
export const overagePlaceValidator = v.object({ run: v.number(), line: v.string() });
export type OveragePlace = Infer<typeof overagePlaceValidator>;

export const overageRunValidator = overagePlaceValidator.extend({ units: v.number() });
type OverageRun = Infer<typeof overageRunValidator>;

interface WithOverage {
  readonly usedUnits: number;
  readonly includedUnits?: number;
  readonly overageRuns?: readonly OverageRun[];
}

/** Returns the run of usage that a budget is about to count, or 0 if it precedes the first. */
export function runOf(budget: WithOverage, { includedUnits = 0 }: UsageParts): number {
  const { overageRuns = [] } = budget;
  const lastRun = overageRuns.at(-1)?.run ?? 0;
  const hasOverage =
    lastRun === 0
      ? budget.usedUnits > (budget.includedUnits ?? 0)
      : overageRuns.some(({ run, units }) => run === lastRun && units > 0);
  return includedUnits > 0 && hasOverage ? Math.min(RUNS_MAX, lastRun + 1) : lastRun;
}

export function withOverage(runs: readonly OverageRun[] = [], added: OverageRun): OverageRun[] {
  const own = runs.find(({ run, line }) => run === added.run && line === added.line);
  return own ? runs.with(runs.indexOf(own), { ...own, units: own.units + added.units }) : [...runs, added];
}

const runsSince = (runs: readonly OverageRun[], place: OveragePlace): OverageRun[] =>
  runs.filter(({ run, line }) => run >= place.run && line === place.line);

/** Returns the most billable units that a refund can remove, if its entry has this place. */
export function removableUnitsOf(runs: readonly OverageRun[] = [], place?: OveragePlace): number {
  return place ? sumUnits(runsSince(runs, place)) : Infinity;
}

/** Removes a refund's billable `units`, earliest first. */
export function withoutOverage(runs: OverageRun[] = [], place: OveragePlace, units: number): OverageRun[] {
  return takeUnitsInOrder(runsSince(runs, place), units).reduce(
    (rest, removed) => withOverage(rest, { ...removed, units: -removed.units }),
    runs,
  );
}
