import { cycleByName } from "../../../lib/rules/billing/cycle";
import { cyclesBetween } from "../../../lib/rules/dashboard/months";
import { dayStartMs } from "../../../lib/rules/dashboard/totals";
import { cycleUnitsSpent, dailyUnitsSpent, type DayUsage } from "../../../lib/rules/ledger/days";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import type { UsageParts } from "../../../lib/rules/ledger/parts";
import { DAY_MS } from "../../../lib/shared/durations";
import { UNITS_MAX } from "../../../lib/shared/units";
import { lastKnownUnits } from "../pricing/limits";
import { maxOverageOf, type Terms, termsAt } from "../pricing/terms";
import type { GateState } from "./state";

/**
 * Included units per UTC day. A budget records the units used on each of its days, so no job has to run at midnight.
 * Two cycles that share a day share that day's units.
 */

/** Returns the UTC day whose daily units pay for usage. A job that has outlasted its cycle uses that cycle's last day. */
export function dayOf({ atMs, budgetCycle: { startMs, endMs } }: Terms): number {
  return dayStartMs(Math.max(startMs, Math.min(atMs, endMs - 1)));
}

/** Returns the daily units that all cycles have used on the day of `terms`, and the daily units that remain. */
export async function readDailyUnits(
  state: GateState,
  terms: Terms,
): Promise<{ givenUnits: number; leftUnits: number }> {
  const { feature, budgetCycle: own, dailyUnits = 0 } = terms;
  const dayMs = dayOf(terms);
  const first = own.startMs < dayMs ? own : state.cycleAt(dayMs - 1);
  const last = own.endMs >= dayMs + DAY_MS ? own : state.cycleAt(dayMs + DAY_MS - 1);
  let [givenUnits, keptUnits] = [0, 0];
  for (const name of first === last ? [own.name] : cyclesBetween(state.account, first.name, last.name)) {
    const budget = await state.budget(feature, name);
    givenUnits += dailyUnitsSpent(budget, dayMs);
    const { usedUnits, heldUnits, includedUnits = 0, hasDailyHolds } = budget;
    if (!hasDailyHolds || name >= own.name || (cycleByName(state.account, name)?.endMs ?? 0) <= dayMs)
      continue;
    // A cycle that ended today may still have running jobs. Set aside the daily units that those jobs need to stay
    // within `maxOverage`.
    const overageLeft = ((await maxOverageOf(state, terms)) ?? Infinity) - (usedUnits - includedUnits);
    keptUnits += Math.max(0, heldUnits - Math.max(0, overageLeft));
  }
  return { givenUnits, leftUnits: Math.max(0, dailyUnits - givenUnits - keptUnits) };
}

/**
 * Adds daily units to the cycle's included units. Subtracting the budget's used included units from the result gives
 * the unspent units.
 */
export async function includedPlusDailyUnits(
  state: GateState,
  terms: Terms,
  cycleUnits: number | null,
): Promise<number | null> {
  if (terms.dailyUnits === undefined && cycleUnits === null) return null;
  const budget = await state.budget(terms.feature, terms.budgetCycle.name);
  const givenUnits = budget.includedUnits ?? 0;
  const unspentUnits = (cycleUnits ?? 0) - cycleUnitsSpent(budget);
  if (terms.dailyUnits === undefined) return Math.min(UNITS_MAX, givenUnits + unspentUnits);
  const { leftUnits } = await readDailyUnits(state, terms);
  return Math.min(UNITS_MAX, givenUnits + Math.max(0, unspentUnits) + leftUnits);
}

/** Computes the usage that a charge adds to its day. Daily units are spent before the cycle's included units. */
export async function dayUsageOf(
  state: GateState,
  terms: Terms,
  { units, includedUnits = 0 }: UsageParts,
): Promise<DayUsage> {
  const dayMs = dayOf(terms);
  const dailyUnits = Math.min(includedUnits, (await readDailyUnits(state, terms)).leftUnits);
  // Record only the included units if the usage has no plan or price, or comes from a job that outlasted its cycle.
  // Included units that a later refund frees cannot cover such usage. They cover only priced usage of the same plan and
  // billing agreement.
  if (terms.planKey === null || terms.atMs >= terms.budgetCycle.endMs || !(await terms.isPriced()))
    return { dayMs, usedUnits: includedUnits, dailyUnits };
  const day = { dayMs, planKey: terms.planKey, usedUnits: units + includedUnits, dailyUnits };
  const agreementId = agreementAt(await state.agreements(), terms.atMs);
  return agreementId === null ? day : { ...day, agreementId };
}

/**
 * Returns the next midnight if the new day's included units will raise the limit by at least `neededUnits`, and
 * undefined otherwise. If a new billing cycle starts by then, midnight is returned only if daily units are the
 * customer's whole limit.
 */
export async function dailyLimitResetTimeOf(
  state: GateState,
  feature: string,
  neededUnits: number = 1,
): Promise<number | undefined> {
  const terms = await termsAt(state, feature);
  const maxOverageUnits = terms.dailyUnits ? await maxOverageOf(state, terms) : undefined;
  if (maxOverageUnits === undefined) return undefined;
  const atMs = dayOf(terms) + DAY_MS;
  const { budgetCycle: cycle, includedUnits, dailyUnits = 0 } = terms;
  if (atMs >= cycle.endMs) {
    const addedUnits = dailyUnits - (await readDailyUnits(state, terms)).leftUnits;
    return (includedUnits ?? 0) + maxOverageUnits === 0 && addedUnits >= neededUnits ? atMs : undefined;
  }
  const { usedUnits } = await state.budget(feature);
  const capacityUnder = async (each: Terms): Promise<number> =>
    Math.max(0, (lastKnownUnits(await state.limitUnder(each)) ?? 0) - usedUnits);
  return (await capacityUnder({ ...terms, atMs })) - (await capacityUnder(terms)) >= neededUnits
    ? atMs
    : undefined;
}
