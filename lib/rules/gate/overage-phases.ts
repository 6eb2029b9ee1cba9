import { type Infer, v } from "convex/values";
import { takeUnitsInOrder } from "./quota.ts";
import { type LineKey, lineKeyOf } from "../ledger/lines.ts";
import type { Meter } from "../ledger/meter.ts";
import type { UsageParts } from "../ledger/parts.ts";

/*
 * New included units do not pay for earlier overage, and so neither does a refund of the usage that spent them. A phase
 * begins whenever included usage follows overage, and a refund removes only the overage of its own phase and later ones.
 * The usage before the first phase needs no record, because a refund of it can remove any overage.
 */

/** Bounds the budget's row. The last phase continues after this many. */
const PHASES_MAX = 100;

/** The overage of one phase on one meter line. */
export const overageValidator = v.object({ phase: v.number(), line: v.string(), units: v.number() });
export type Overage = Infer<typeof overageValidator>;

interface WithOverage {
  readonly usedUnits: number;
  readonly includedUnits?: number;
  readonly overagePhases?: readonly Overage[];
}

export function lineNameOf(
  { agreementId, cycle }: Pick<Meter, "agreementId" | "cycle">,
  line: LineKey,
): string {
  return JSON.stringify([agreementId, cycle, lineKeyOf(line)]);
}

/** Returns the phase of usage that a budget has just counted, or 0 if it precedes the first. */
export function phaseOf(budget: WithOverage, { units: addedUnits, includedUnits = 0 }: UsageParts): number {
  const { overagePhases = [] } = budget;
  const lastPhase = overagePhases.at(-1)?.phase ?? 0;
  const hasOverage =
    lastPhase === 0
      ? budget.usedUnits - addedUnits > (budget.includedUnits ?? 0)
      : overagePhases.some(({ phase, units }) => phase === lastPhase && units > 0);
  return includedUnits > 0 && hasOverage ? Math.min(PHASES_MAX, lastPhase + 1) : lastPhase;
}

export function withOverage(all: readonly Overage[] = [], added: Overage): Overage[] {
  const own = all.find(({ phase, line }) => phase === added.phase && line === added.line);
  return own ? all.with(all.indexOf(own), { ...own, units: own.units + added.units }) : [...all, added];
}

/** Returns the overage on these lines since a phase began, earliest first. */
export function overageSince(
  all: readonly Overage[] = [],
  fromPhase: number,
  lines: readonly string[],
): Overage[] {
  return all.filter(({ phase, line }) => phase >= fromPhase && lines.includes(line));
}

/** Removes up to `units` of the `chosen` overage, in its order. */
export function withoutOverage(all: Overage[] = [], chosen: readonly Overage[], units: number): Overage[] {
  return takeUnitsInOrder(chosen, units).reduce(
    (rest, removed) => withOverage(rest, { ...removed, units: -removed.units }),
    all,
  );
}
