import { grantStatus } from "../../../lib/rules/gate/grants";
import { lastKnownUnits } from "../pricing/limits";
import type { Terms } from "../pricing/terms";
import type { BudgetRow, GateState } from "./state";

/**
 * Usage on a free plan can spend the included units that a running job held on an earlier plan. A budget tracks those
 * units, so that the job is not billed for them. `regainedUnitsOf` in jobAllowance.ts gives them to the job.
 */

/**
 * Counts and returns the cycle's included units that a charge without a price has just spent, as far as it would also
 * have been free after the running jobs, without a grant. A job can use those units again after a plan change.
 */
export async function countRegainableUnits(
  state: GateState,
  budget: BudgetRow,
  terms: Terms,
  spentUnits: number,
): Promise<number> {
  if (spentUnits === 0 || budget.heldUnits === 0 || terms.heldFreeUnits !== undefined) return 0;
  await trimRegainableUnits(state, budget, terms, spentUnits);
  if (await terms.isPriced()) return 0;
  // Spent rollover units take nothing from a job whose plan has no rollover.
  if (terms.hasRollover && budget.rolledUnits) return 0;
  const limitUnits = lastKnownUnits(await state.limitUnder(terms));
  const hasGrants = (await state.grants(terms.feature)).some(
    (grant) => grantStatus(grant, state.nowMs) === "active",
  );
  const paysWithGrants = hasGrants && (terms.listsIncluded || limitUnits === null);
  const roomUnits = paysWithGrants
    ? ((await state.includedUnder(terms)) ?? 0) - (budget.includedUnits ?? 0)
    : (limitUnits ?? Infinity) - budget.usedUnits;
  const fittingUnits = Math.max(0, spentUnits - Math.max(0, budget.heldUnits - roomUnits));
  if (fittingUnits > 0) budget.regainableUnits = (budget.regainableUnits ?? 0) + fittingUnits;
  return fittingUnits;
}

/**
 * Keeps only the regainable units that the running jobs lacked before a priced hold, or before a priced charge of
 * `spentUnits`. Otherwise they would also make up for the included units that priced work takes.
 */
export async function trimRegainableUnits(
  state: GateState,
  budget: BudgetRow,
  terms: Terms,
  spentUnits: number,
): Promise<void> {
  if (!budget.regainableUnits || !(await terms.isPriced())) return;
  const leftUnits = Math.max(0, ((await state.includedUnder(terms)) ?? 0) - (budget.includedUnits ?? 0));
  const lackingUnits = Math.max(0, budget.heldUnits - leftUnits - spentUnits);
  budget.regainableUnits = Math.min(budget.regainableUnits, lackingUnits);
}

/** Gives a job `units` of the regainable ones. The usage that had spent them has them for free from now on. */
export function countRegainedUnits(budget: BudgetRow, units: number): void {
  if (units === 0) return;
  budget.regainableUnits = (budget.regainableUnits ?? 0) - units;
  budget.regainedUnits = (budget.regainedUnits ?? 0) + units;
}

/**
 * Reverses `countRegainableUnits` for a refund, and returns how many of the `units` a job has regained. Those stay spent,
 * and the refund returns free usage in their place.
 */
export function uncountRegainableUnits(budget: BudgetRow, units: number): number {
  const regainedUnits = Math.min(units, budget.regainedUnits ?? 0);
  budget.regainedUnits &&= budget.regainedUnits - regainedUnits;
  budget.regainableUnits &&= Math.max(0, budget.regainableUnits - units + regainedUnits);
  return regainedUnits;
}
