import { isZeroPrice, type Price } from "../../../lib/rules/billing/prices";
import { grantStatus } from "../../../lib/rules/gate/grants";
import { indexOfLine, type LineKey, lineKeyOf } from "../../../lib/rules/ledger/lines";
import { hasLocalPlans } from "../pricing/history";
import { lastKnownUnits } from "../pricing/limits";
import { priceOfLine } from "../pricing/prices";
import type { AccountReader } from "../pricing/reader";
import type { Terms } from "../pricing/terms";
import type { BudgetRow, GateState } from "./state";

/**
 * A budget tracks the billable units that had no price when they were used. Those units do not count toward the
 * `maxOverage` of a later plan that has a price. They are tracked per meter line (a plan and a revision of its prices),
 * because an edit of that plan can still give them a price.
 */

/** If the terms have no price, adds a charge's billable units to the budget's count for that plan and price revision. */
export async function countUnpricedUnits(
  { account }: AccountReader,
  budget: BudgetRow,
  terms: Terms,
  units: number,
): Promise<void> {
  // Without a local plan, only the customer's own setting can define `maxOverage`. Checking that first avoids reading
  // the provider's price.
  const mayHaveCap = hasLocalPlans(account) || terms.ownMaxOverageUnits !== undefined;
  if (units === 0 || !mayHaveCap || (await terms.isPriced())) return;
  if (indexOfLine(budget.unpricedLines ?? [], terms) < 0)
    budget.unpricedLines = [...(budget.unpricedLines ?? []), { ...lineKeyOf(terms), units: 0 }];
  addUnpricedUnits(budget, terms, units);
}

/**
 * Adds units to the budget's count for a meter line (a plan and price revision) that has no price. Does nothing if the
 * budget does not track that line. A refund passes negative units, which also reduce the overdraft.
 */
export function addUnpricedUnits(budget: BudgetRow, line: LineKey, units: number): void {
  const index = indexOfLine(budget.unpricedLines ?? [], { ...line, isPriceFixed: undefined });
  if (index >= 0 && units < 0) budget.overdraftUnits &&= Math.max(0, budget.overdraftUnits + units);
  budget.unpricedLines &&= budget.unpricedLines.map((each, position) =>
    position === index ? { ...each, units: Math.max(0, each.units + units) } : each,
  );
}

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

/** The billable units of a budget that do not count toward the `maxOverage` of `terms`. */
export async function unitsExemptFromMaxOverage(
  reader: AccountReader,
  budget: BudgetRow,
  terms: Terms,
): Promise<number> {
  // If the terms have no price, `maxOverage` limits free usage, so no usage is exempt.
  if (budget.unpricedLines === undefined || !(await terms.isPriced())) return 0;
  return await stillUnpricedUnits(reader, budget, terms);
}

/** Returns the cycle's usage that nothing pays for. Usage that a later edit has priced does not count. */
export async function overdraftOf(reader: AccountReader, budget: BudgetRow, terms: Terms): Promise<number> {
  const { overdraftUnits = 0 } = budget;
  return overdraftUnits && Math.min(overdraftUnits, await stillUnpricedUnits(reader, budget, terms));
}

async function stillUnpricedUnits(reader: AccountReader, budget: BudgetRow, terms: Terms): Promise<number> {
  let freeUnits = 0;
  for (const line of budget.unpricedLines ?? [])
    if ((await priceInBudgetCycle(reader, terms, line)) === null) freeUnits += line.units;
  return freeUnits;
}

/** Returns a line's listed price after the edits of the terms' cycle, or null if the line costs nothing. */
export async function priceInBudgetCycle(
  reader: AccountReader,
  { feature, budgetCycle }: Terms,
  line: LineKey,
): Promise<Price | null> {
  const { name: cycle, startMs: cycleStartMs, endMs: cycleEndMs } = budgetCycle;
  const meter = { feature, agreementId: null, cycle, cycleStartMs, cycleEndMs };
  const { price } = await priceOfLine(reader, meter, line);
  return price === null || isZeroPrice(price.rule) ? null : price;
}
