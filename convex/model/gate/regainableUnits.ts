import { sumUnits } from "../../../lib/rules/gate/audit";
import { unspentUnits } from "../../../lib/rules/gate/quota";
import type { Doc } from "../../_generated/dataModel";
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
  charge: Charge,
  spentUnits: number,
): Promise<number> {
  const { budget, terms, budgetUnits, grants, startMs = Infinity } = charge;
  const isSpanning = terms.heldFreeUnits !== undefined;
  if (spentUnits > 0 && !isSpanning) await closeRegainableUnits(state, budget, terms);
  const units = isSpanning ? 0 : await countFreeUsage(state, charge, spentUnits);
  const { closedRegainable: closed, sparedGrants: spared } = budget;
  const isLater = closed !== undefined && startMs >= closed.atMs;
  if (isLater) budget.closedRegainable = { ...closed, spentUnits: closed.spentUnits + spentUnits - units };
  else if (closed !== undefined && isSpanning)
    budget.closedRegainable = { ...closed, heldUnits: Math.max(0, closed.heldUnits - budgetUnits) };
  if (spared === undefined) return units;
  if (isSpanning && !isLater)
    budget.sparedGrants = { ...spared, units: Math.max(0, spared.units - sumUnits(grants)) };
  else if (await terms.isPriced())
    budget.sparedGrants = { ...spared, takenUnits: spared.takenUnits + sumUnits(grants) };
  return units;
}

/** Counts and returns the `spentUnits` that have no price, and that would also have fitted after the running jobs. */
async function countFreeUsage(
  state: GateState,
  { budget, terms, grants }: Charge,
  spentUnits: number,
): Promise<number> {
  const isCounting = spentUnits > 0 || budget.regainableUnits || budget.closedRegainable;
  if (!isCounting || budget.heldUnits === 0 || (await terms.isPriced())) return 0;
  // Spent rollover units take nothing from a job whose plan has no rollover.
  if (terms.hasRollover && budget.rolledUnits) return 0;
  const limitUnits = lastKnownUnits(await state.limitUnder(terms));
  const excessUnits = Math.max(0, budget.usedUnits + budget.heldUnits - (limitUnits ?? Infinity));
  const grantUnits = Math.max(0, (await openGrantUnits(state, terms.feature)) - sumUnits(grants));
  // Grants pay for all that is not included, except on a plan that has only a limit. See `freeUnitsBeforeGrants`.
  const isLimitFirst = !terms.listsIncluded && limitUnits !== null;
  const { takenUnits = 0 } = budget.sparedGrants ?? {};
  const sparedUnits = Math.min(grantUnits + takenUnits, isLimitFirst ? excessUnits : Infinity);
  budget.sparedGrants = sparedUnits > 0 ? { units: sparedUnits, takenUnits } : undefined;
  const units = Math.max(0, spentUnits - Math.max(0, excessUnits - grantUnits));
  if (units > 0) budget.regainableUnits = (budget.regainableUnits ?? 0) + units;
  return units;
}

export async function openGrantUnits(state: GateState, feature: string): Promise<number> {
  return (await state.grants(feature)).reduce((sum, grant) => sum + unspentUnits(grant.units, grant), 0);
}

/**
 * Sets the regainable units apart before a hold or a charge that has a price. Only earlier holds can then regain them,
 * and not to make up for the included units that later work spends.
 */
export async function closeRegainableUnits(state: GateState, budget: BudgetRow, terms: Terms): Promise<void> {
  const { regainableUnits = 0, closedRegainable, heldUnits } = budget;
  if (regainableUnits === 0 && closedRegainable === undefined) return void (budget.sparedGrants = undefined);
  if (!(await terms.isPriced())) return;
  const closed = closedRegainable ?? { units: 0, atMs: state.nowMs, heldUnits, spentUnits: 0 };
  budget.closedRegainable = { ...closed, units: closed.units + regainableUnits };
  budget.regainableUnits = undefined;
  if (heldUnits === 0) budget.closedRegainable = budget.sparedGrants = undefined;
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
export function uncountRegainableUnits(
  budget: BudgetRow,
  units: number,
  { regainableUnits: countedUnits = 0, prepaidUnits = 0, sinceMs, atMs }: Doc<"entries">,
): number {
  const regainableUnits = Math.min(units, countedUnits);
  const regainedUnits = Math.min(regainableUnits, budget.regainedUnits ?? 0);
  budget.regainedUnits &&= budget.regainedUnits - regainedUnits;
  removeRegainableUnits(budget, regainableUnits - regainedUnits);
  const { closedRegainable: closed, sparedGrants: spared } = budget;
  budget.sparedGrants = spared && { ...spared, takenUnits: Math.max(0, spared.takenUnits - prepaidUnits) };
  if (closed !== undefined && (sinceMs ?? atMs) >= closed.atMs)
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
