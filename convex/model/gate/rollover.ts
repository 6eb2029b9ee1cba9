import { type Cycle, cycleByName, periodOf } from "../../../lib/rules/billing/cycle";
import { cyclesBetween } from "../../../lib/rules/dashboard/months";
import { cycleUnitsSpent } from "../../../lib/rules/ledger/days";
import type { LineKey } from "../../../lib/rules/ledger/lines";
import { monthlyAllowance, rolloverCycles } from "../../../lib/rules/pricing/allowance";
import { ROLLOVER_CYCLES_MAX } from "../../../lib/rules/pricing/fields";
import { periodAt, type Purchase } from "../../../lib/rules/pricing/timeline";
import { must } from "../../../lib/shared/assert";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { UNITS_MAX } from "../../../lib/shared/units";
import { CYCLE_MS_MAX } from "../catalog/pendingEdits";
import { allowanceOfCycle, rolloverEligibleUnits } from "../pricing/allowance";
import { CLOCK_ERROR_MS, hasLocalPlans, termsTimeline } from "../pricing/history";
import { ownTermsAt } from "../pricing/ownUnits";
import type { Terms } from "../pricing/terms";
import type { BudgetRow, GateState } from "./state";

/**
 * Returns the unused included units that rolled over into a cycle. The amount is stored on the cycle's budget when that
 * budget is first written, so no worker has to run when a cycle ends. One number is enough: tracking the cycle that
 * each unit came from would give the same amounts, but would need a row for each cycle.
 */
export async function rolledOverUnitsOf(state: GateState, feature: string, cycle: Cycle): Promise<number> {
  const budget = await state.budget(feature, cycle.name);
  return (await storedRolled(state, budget)) ?? (await storeRolled(state, budget, cycle));
}

/**
 * Returns the rollover amount that is stored on the budget. Returns undefined if the amount was never computed, or if a
 * later correction may have changed the terms from which it was computed.
 */
async function storedRolled(state: GateState, budget: BudgetRow): Promise<number | undefined> {
  const { rolledUnits, correctionCount = 0 } = budget;
  return rolledUnits !== undefined && correctionCount === (await correctionCountOf(state))
    ? rolledUnits
    : undefined;
}

async function storeRolled(state: GateState, budget: BudgetRow, cycle: Cycle): Promise<number> {
  const rolledUnits = await computeRolled(state, budget.feature, cycle);
  Object.assign(budget, { rolledUnits, correctionCount: (await correctionCountOf(state)) || undefined });
  return rolledUnits;
}

async function correctionCountOf(state: GateState): Promise<number> {
  return (state.account.correctionCount ?? 0) + (await state.planCorrectionCount());
}

/**
 * Returns the rolled-over units that count under `terms`. If the plan has no rollover, only the rolled-over units that
 * were already spent count.
 */
export async function applicableRolloverUnits(state: GateState, terms: Terms): Promise<number> {
  const { feature, budgetCycle: cycle, hasRollover } = terms;
  if (hasRollover) return await rolledOverUnitsOf(state, feature, cycle);
  if (!hasLocalPlans(state.account)) return 0;
  const { givenWithRolloverUnits: givenUnits = 0 } = await state.budget(feature, cycle.name);
  if (givenUnits === 0) return 0;
  return Math.min(givenUnits, await rolledOverUnitsOf(state, feature, cycle));
}

/**
 * Counts included units that were spent under a plan with rollover. Call it after the budget has been charged.
 * Rolled-over units are spent before the cycle's own included units.
 */
export function countSpentIncludedUnits(
  budget: BudgetRow,
  { hasRollover }: Terms,
  includedUnits: number,
): void {
  if (!hasRollover || !budget.rolledUnits) return;
  const { givenWithRolloverUnits: units } = budget;
  budget.givenWithRolloverUnits =
    units === undefined ? budget.includedUnits && cycleUnitsSpent(budget) : units + includedUnits;
}

/**
 * Reverses `countSpentIncludedUnits` after a refund of included units, so that refunded rolled-over units can be spent
 * again.
 */
export async function countRefundedIncludedUnits(
  state: GateState,
  budget: BudgetRow,
  { planKey }: LineKey,
  includedUnits: number,
): Promise<void> {
  if (!budget.givenWithRolloverUnits) return;
  const terms = planKey === null ? null : await state.storedPlan(planKey);
  const leftUnits =
    budget.givenWithRolloverUnits - (rolloverCycles({ terms }, budget.feature) > 0 ? includedUnits : 0);
  budget.givenWithRolloverUnits = Math.max(0, Math.min(leftUnits, cycleUnitsSpent(budget)));
}

/**
 * Returns the included units under `terms`, plus the units that rolled over from earlier cycles. Units that a later
 * cycle has already spent or holds are subtracted.
 */
export async function includedPlusRolloverUnits(state: GateState, terms: Terms): Promise<number | null> {
  const { feature, budgetCycle: cycle, includedUnits } = terms;
  const rolledUnits = await applicableRolloverUnits(state, terms);
  if (includedUnits === null && rolledUnits === 0) return null;
  const units = Math.min(UNITS_MAX, (includedUnits ?? 0) + rolledUnits);
  const takenUnits = await takenByNext(state, feature, cycle);
  if (takenUnits === 0) return units;
  const allUnits =
    ((await allowanceOfCycle(state, cycle, feature)) ?? 0) +
    terms.addOnUnits +
    (await rolledOverUnitsOf(state, feature, cycle));
  return Math.max(0, Math.min(units, Math.max(units, allUnits) - takenUnits));
}

/** Recomputes the rollover into later cycles if the budget's cycle has ended. Call it after every change to a budget. */
export async function recomputeLaterRollover(
  state: GateState,
  { feature, cycle: name }: BudgetRow,
): Promise<void> {
  let cycle = name === state.cycle.name ? state.cycle : cycleByName(state.account, name);
  // Skip a cycle that is older than the longest rollover. Its units have expired, and its terms may no longer be
  // stored.
  if (cycle === null || cycle.endMs < state.nowMs - ROLLOVER_CYCLES_MAX * CYCLE_MS_MAX) return;
  while (mayHaveEnded(state, cycle) && (await ceilingAfter(state, feature, cycle)) > 0) {
    const takenUnits = await takenByNext(state, feature, cycle);
    cycle = cycleAfter(state, cycle);
    const budget = await state.budget(feature, cycle.name);
    const { rolledUnits, protectedRolledUnits = 0 } = budget;
    budget.protectedRolledUnits = takenUnits || undefined;
    const isChanged =
      (await storeRolled(state, budget, cycle)) !== rolledUnits || takenUnits !== protectedRolledUnits;
    if (isChanged && budget._id !== null) state.changedBudgets.add(budget);
  }
}

/**
 * Treats a cycle as ended slightly early, because a transaction that began just before the cycle's end can commit after
 * the first transaction of the next cycle.
 */
function mayHaveEnded({ nowMs }: GateState, { endMs }: Cycle): boolean {
  return endMs <= nowMs + CLOCK_ERROR_MS;
}

/**
 * Computes the units that roll into a cycle, up to `unitsMax`. It looks back through idle cycles only until it reaches
 * that amount.
 */
async function computeRolled(
  state: GateState,
  feature: string,
  cycle: Cycle,
  unitsMax: number = UNITS_MAX,
  cyclesMax: number = ROLLOVER_CYCLES_MAX,
): Promise<number> {
  if (cycle.startMs < state.account.createdAtMs) return 0;
  // Stop looking back, and use this cycle's stored amount even if a later correction made it stale. The amount cannot
  // be ignored, because rolled-over units can build up over more cycles than this function examines.
  if (cyclesMax === 0) return (await state.budget(feature, cycle.name)).rolledUnits ?? 0;
  const previous = cycleBefore(state, cycle);
  const ceiling = Math.min(unitsMax, await ceilingAfter(state, feature, previous));
  if (ceiling === 0) return 0;
  const leftUnits = await unusedAllowance(state, feature, previous);
  if (leftUnits >= ceiling) return ceiling;
  const rolledUnits =
    (await storedRolled(state, await state.budget(feature, previous.name))) ??
    (await computeRolled(state, feature, previous, ceiling - leftUnits, cyclesMax - 1));
  const { protectedRolledUnits = 0 } = await state.budget(feature, cycle.name);
  return Math.min(ceiling, Math.max(protectedRolledUnits, leftUnits + rolledUnits));
}

/**
 * Returns how many of this cycle's unused units are already spent or held in later cycles, after those cycles used up
 * their own included units.
 */
async function takenByNext(state: GateState, feature: string, cycle: Cycle): Promise<number> {
  if (!mayHaveEnded(state, cycle) || (await ceilingAfter(state, feature, cycle)) === 0) return 0;
  const next = cycleAfter(state, cycle);
  const rolledUnits = await rolledOverUnitsOf(state, feature, next);
  const neededUnits =
    (await takenByNext(state, feature, next)) - (await unusedAllowance(state, feature, next));
  return Math.max(0, Math.min(rolledUnits, neededUnits));
}

/**
 * Returns the cycle's own included units that are neither spent nor held. The result is negative if the cycle has spent
 * or holds more than those, which rolled units make possible.
 */
async function unusedAllowance(state: GateState, feature: string, cycle: Cycle): Promise<number> {
  const budget = await state.budget(feature, cycle.name);
  const claimedUnits = cycleUnitsSpent(budget) + budget.heldUnits;
  const rollableUnits = Math.max(claimedUnits, await rolloverEligibleUnits(state, cycle, feature));
  return Math.min(rollableUnits, (await allowanceOfCycle(state, cycle, feature)) ?? 0) - claimedUnits;
}

/**
 * Returns the maximum number of units that can roll over at the end of a cycle. The plans before and after that end
 * each have a rollover maximum, and the lower one applies.
 */
async function ceilingAfter(state: GateState, feature: string, cycle: Cycle): Promise<number> {
  const last = periodAt(await termsTimeline(state, cycle));
  const cycles = rolloverCycles(last, feature);
  if (cycles === 0) return 0;
  const next = (await termsTimeline(state, cycleAfter(state, cycle))).find(({ billed }) => billed)?.billed;
  if (!next) return 0;
  const { included } = (await ownTermsAt(state, cycle.endMs)) ?? state.account;
  const monthlyOf = (purchase: Purchase): number =>
    monthlyAllowance(purchase, feature, getOwnProperty(included, feature)) ?? 0;
  // Moving the billing date creates a cycle of a few days. Its prorated allowance would make the ceiling too low, so
  // the monthly allowance is used.
  const isShort = cycle.startMs > periodOf(state.account, cycle).startMs;
  const units = isShort ? monthlyOf(last) : ((await allowanceOfCycle(state, cycle, feature)) ?? 0);
  return Math.min(cycles * units, rolloverCycles(next, feature) * monthlyOf(next));
}

/**
 * This function and `cycleAfter` find billing cycles by name instead of by time. A cycle that was restarted at its
 * first instant has no duration, so a lookup by time would miss it.
 */
function cycleBefore(state: GateState, { name, startMs }: Cycle): Cycle {
  const names = cyclesBetween(state.account, state.cycleAt(startMs - 1).name, name);
  return must(cycleByName(state.account, names.at(-2) ?? ""), `no cycle precedes ${name}`);
}

function cycleAfter(state: GateState, { name, endMs }: Cycle): Cycle {
  const names = cyclesBetween(state.account, name, state.cycleAt(endMs).name);
  return must(cycleByName(state.account, names[1] ?? ""), `no cycle follows ${name}`);
}
