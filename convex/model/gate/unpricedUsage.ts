import { isZeroPrice, type Price } from "../../../lib/rules/billing/prices";
import { indexOfLine, type LineKey, lineKeyOf } from "../../../lib/rules/ledger/lines";
import { hasLocalPlans } from "../pricing/history";
import { priceOfLine } from "../pricing/prices";
import type { AccountReader } from "../pricing/reader";
import { eventNameOf } from "../pricing/invoicing";
import { isLinkedAt, type Terms } from "../pricing/terms";
import type { BudgetRow } from "./state";

/**
 * A budget tracks the billable units that had no price when they were used. Those units do not count toward the
 * `maxOverage` of a later plan that has a price. They are tracked per meter line (a plan and a revision of its prices),
 * because an edit of that plan can still give them a price.
 */

/** If the terms have no price, adds a charge's billable units to the budget's count for that plan and price revision. */
export async function countUnpricedUnits(
  reader: AccountReader,
  budget: BudgetRow,
  terms: Terms,
  units: number,
): Promise<void> {
  // Without a local plan, only the customer's own setting can define `maxOverage`. Checking that first avoids reading
  // the provider's price.
  const mayHaveCap = hasLocalPlans(reader.account) || terms.ownMaxOverageUnits !== undefined;
  if (units === 0 || !mayHaveCap || (await terms.isPriced())) return;
  if (indexOfLine(budget.unpricedLines ?? [], terms) < 0)
    budget.unpricedLines = [...(budget.unpricedLines ?? []), { ...lineKeyOf(terms), units: 0 }];
  const isLinked = (await isLinkedAt(reader, reader.nowMs)) && !(await eventNameOf(reader, terms.feature));
  addUnpricedUnits(budget, terms, units, isLinked);
}

/**
 * Adds units to the budget's count for a meter line (a plan and price revision) that has no price. Does nothing if the
 * budget does not track that line. A refund passes negative units, which also reduce the overdraft.
 */
export function addUnpricedUnits(budget: BudgetRow, line: LineKey, units: number, isLinked: boolean): void {
  const index = indexOfLine(budget.unpricedLines ?? [], { ...line, isPriceFixed: undefined });
  if (index >= 0 && units < 0) budget.overdraftUnits &&= Math.max(0, budget.overdraftUnits + units);
  budget.unpricedLines &&= budget.unpricedLines.map((each, position) => {
    if (position !== index) return each;
    const linkedUnits = isLinked ? Math.max(0, (each.linkedUnits ?? 0) + units) : each.linkedUnits;
    return { ...each, units: Math.max(0, each.units + units), linkedUnits };
  });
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
  for (const line of budget.unpricedLines ?? []) {
    if ((await priceInBudgetCycle(reader, terms, line)) !== null) continue;
    const sentUnits = line.linkedUnits && (await eventNameOf(reader, terms.feature)) ? line.linkedUnits : 0;
    freeUnits += Math.max(0, line.units - sentUnits);
  }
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
