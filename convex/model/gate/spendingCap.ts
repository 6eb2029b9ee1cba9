import { isAfterFirstRestart } from "../../../lib/rules/billing/cycle";
import { chargeOfGroup, groupsOf, isCharged, pricedLinesOf, unitsOfGroup } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { freeTierUnitsOf, type Terms, usesCustomerMaxOverage } from "../pricing/terms";
import { earlierCyclesOf } from "./otherHolds";
import type { GateState } from "./state";

/**
 * Returns the overage that the cycle's own usage may reach. Under a spending cap, the current plan gets what other plans
 * have left of the cap, or its free tiers if those are more. A job from an earlier cycle is billed in this one and uses
 * the free tiers too, so only the rest of them is free.
 */
export async function allowedOverageOf(state: GateState, terms: Terms): Promise<number | undefined> {
  const { ownMaxOverageUnits: capUnits } = terms;
  if (capUnits === undefined || !(await usesCustomerMaxOverage(state, terms)))
    return terms.planMaxOverageUnits;
  const other = await usageOnOtherPlans(state, terms);
  const cappedUnits = capUnits + other.freeUnits;
  const tierUnits = await freeTierUnitsOf(state, terms);
  if (tierUnits === 0 || tierUnits + other.units <= cappedUnits) return cappedUnits;
  const leftUnits = tierUnits - (await unitsOfEarlierJobs(state, terms));
  return leftUnits > 0 ? Math.max(cappedUnits, leftUnits + other.units) : cappedUnits;
}

/** Returns the budget's billable units at the prices of other plans, and the part of them that is in free tiers. */
function usageOnOtherPlans(
  state: GateState,
  { feature, planKey, budgetCycle: cycle }: Terms,
): Promise<{ units: number; freeUnits: number }> {
  return state.once(`other plans ${feature} ${cycle.name} ${planKey}`, async () => {
    const { _id: accountId, planChangedAtMs = -Infinity } = state.account;
    const total = { units: 0, freeUnits: 0 };
    if (planKey === null || planChangedAtMs < cycle.startMs) return total;
    for (const meter of await metersOfCycle(state.ctx, accountId, feature, cycle.name)) {
      if (!meter.lines?.some((line) => line.planKey !== planKey)) continue;
      const groups = groupsOf(await pricedLinesOf(state, meter));
      for (const group of groups.filter(([line]) => line.plan !== planKey && isCharged(line))) {
        const { tiers = [] } = chargeOfGroup(groups, group, unitsOfGroup) ?? {};
        const freeUnits = tiers.reduce((all, tier) => all + (Number(tier.unitPrice) > 0 ? 0 : tier.units), 0);
        // Other cycles' jobs and carried-over usage are not in this budget. They are assumed to be the free units.
        const foreignUnits = group.reduce(
          (all, { earlierUnits = 0, correctionUnits }) => all + earlierUnits + Math.max(0, correctionUnits),
          0,
        );
        total.units += Math.max(0, unitsOfGroup(group) - foreignUnits);
        total.freeUnits += Math.max(0, freeUnits - foreignUnits);
      }
    }
    return total;
  });
}

/** Returns the most billable units that the jobs of earlier cycles have added to this cycle's statement, or still can. */
async function unitsOfEarlierJobs(state: GateState, { feature, budgetCycle: cycle }: Terms): Promise<number> {
  let [heldUnits, billableUnits, settledUnits] = [0, 0, 0];
  for (const name of earlierCyclesOf(state, cycle)) {
    const budget = await state.budget(feature, name);
    heldUnits += budget.heldUnits;
    billableUnits += budget.usedUnits - (budget.includedUnits ?? 0);
    settledUnits = budget.nextCycleUnits ?? 0;
  }
  if (isAfterFirstRestart(state.account, cycle))
    settledUnits = (await state.budget(feature, cycle.name)).earlierCycleUnits ?? 0;
  // `settledUnits` also counts included and prepaid units. Those pay first, so a cycle's last units are the billable ones.
  return heldUnits + Math.min(settledUnits, billableUnits);
}
