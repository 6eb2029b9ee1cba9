import { grantStatus } from "../../../lib/rules/gate/grants";
import { lastKnownUnits } from "../pricing/limits";
import type { Terms } from "../pricing/terms";
import type { Charge } from "./payment";
import type { BudgetRow, GateState } from "./state";

/**
 * Usage on a free plan can spend the included units that a running job held on an earlier plan. A budget tracks those
 * units, so that the job is not billed for them. `regainedUnitsOf` in jobAllowance.ts gives them to the job.
 */

/** Counts the cycle's included units that a charge has just spent, and returns those that a running job can regain. */
export async function countRegainableUnits(
  state: GateState,
  { budget, terms, startMs = Infinity }: Charge,
  spentUnits: number,
): Promise<number> {
  if (spentUnits === 0 || budget.heldUnits === 0) return 0;
  const isSpanning = terms.heldFreeUnits !== undefined;
  if (!isSpanning) await closeRegainableUnits(state, budget, terms);
  const units = isSpanning ? 0 : await fittingUnitsOf(state, budget, terms, spentUnits);
  if (units > 0) budget.regainableUnits = (budget.regainableUnits ?? 0) + units;
  const closed = budget.closedRegainable;
  if (closed !== undefined && startMs >= closed.atMs)
    budget.closedRegainable = { ...closed, spentUnits: closed.spentUnits + spentUnits - units };
  return units;
}

/** Returns how many of the `spentUnits` would also have been free after the running jobs, without a price or a grant. */
async function fittingUnitsOf(
  state: GateState,
  budget: BudgetRow,
  terms: Terms,
  spentUnits: number,
): Promise<number> {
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
  return Math.max(0, spentUnits - Math.max(0, budget.heldUnits - roomUnits));
}

/**
 * Sets the regainable units apart before a hold or a charge that has a price. Only earlier holds can then regain them,
 * and not to make up for the included units that later work spends.
 */
export async function closeRegainableUnits(state: GateState, budget: BudgetRow, terms: Terms): Promise<void> {
  const { regainableUnits, heldUnits } = budget;
  if (heldUnits === 0) budget.closedRegainable = budget.regainableUnits = undefined;
  if (!regainableUnits || heldUnits === 0 || !(await terms.isPriced())) return;
  const closed = budget.closedRegainable ?? { units: 0, atMs: state.nowMs, heldUnits, spentUnits: 0 };
  budget.closedRegainable = { ...closed, units: closed.units + regainableUnits };
  budget.regainableUnits = undefined;
}

/** Gives a job `units` of the regainable ones. The usage that had spent them has them for free from now on. */
export function countRegainedUnits(budget: BudgetRow, units: number): void {
  if (units === 0) return;
  removeRegainableUnits(budget, units);
  budget.regainedUnits = (budget.regainedUnits ?? 0) + units;
}

/**
 * Reverses `countRegainableUnits` for a refund of the cycle's included `units`, and returns how many of them a job has
 * regained. Those stay spent, and the refund returns free usage in their place.
 */
export function uncountRegainableUnits(budget: BudgetRow, units: number, countedUnits: number): number {
  const regainableUnits = Math.min(units, countedUnits);
  const regainedUnits = Math.min(regainableUnits, budget.regainedUnits ?? 0);
  budget.regainedUnits &&= budget.regainedUnits - regainedUnits;
  removeRegainableUnits(budget, regainableUnits - regainedUnits);
  const closed = budget.closedRegainable;
  if (closed !== undefined)
    budget.closedRegainable = {
      ...closed,
      spentUnits: Math.max(0, closed.spentUnits - units + regainableUnits),
    };
  return regainedUnits;
}

function removeRegainableUnits(budget: BudgetRow, units: number): void {
  const { regainableUnits = 0, closedRegainable: closed } = budget;
  const openUnits = Math.min(units, regainableUnits);
  budget.regainableUnits &&= regainableUnits - openUnits;
  budget.closedRegainable = closed && { ...closed, units: Math.max(0, closed.units - units + openUnits) };
}
