import { sumUnits } from "../../../lib/rules/gate/audit";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import { cycleUnitsSpent } from "../../../lib/rules/ledger/days";
import type { UsageParts } from "../../../lib/rules/ledger/parts";
import type { Period } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { isSameValue } from "../../../lib/shared/same-value";
import type { Doc } from "../../_generated/dataModel";
import { countedLinesOf } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { jobTermsOn } from "../pricing/jobTerms";
import { lastKnownUnits } from "../pricing/limits";
import { freeTierUnitsOf, isPriced, type Terms } from "../pricing/terms";
import type { GateState } from "./state";
import { priceInBudgetCycle } from "./unpricedUsage";

/** Counts the units that a version of a plan still gives a job for free. */

type Job = Doc<"jobs">;

export interface Allowance {
  readonly terms: Terms;
  /** Whether the plan charged nothing for the feature when the job started. */
  readonly wasFree: boolean;
  readonly includedUnits: number;
  /** The included units, and then the rest of a free plan's limit or a priced plan's free tiers. */
  readonly freeUnits: number;
}

/**
 * Returns a job's allowance in a timeline period of its first plan, with at least the `least` included units. The job can
 * use `regainedUnits` of the spent included units again.
 */
export async function allowanceIn(
  state: GateState,
  job: Job,
  period: Period,
  regainedUnits: number,
  least: Pick<Job, "admittedIncludedUnits" | "admittedDailyUnits"> = {},
): Promise<Allowance> {
  const { admittedIncludedUnits = 0, admittedDailyUnits = 0 } = least;
  let terms = await jobTermsOn(state, job, period);
  if (admittedIncludedUnits > (terms.includedUnits ?? 0))
    terms = { ...terms, includedUnits: admittedIncludedUnits, listsIncluded: true };
  if (admittedDailyUnits > (terms.dailyUnits ?? 0))
    terms = { ...terms, dailyUnits: admittedDailyUnits, listsIncluded: true };
  const wasFree =
    terms.isZeroPriced || !(await isPriced(state, job.feature, termsStartMs(job), period.terms));
  const budget = await state.budget(job.feature, job.cycle);
  const keptTierUnits = getOwnProperty(budget.keptTierUnits, terms.planKey ?? "") ?? 0;
  const furtherUnits = wasFree
    ? await unpricedLeft(state, job, terms)
    : Math.max(0, (await freeTierLeft(state, terms)) - keptTierUnits);
  if (regainedUnits > 0) terms = { ...terms, includedUnits: (terms.includedUnits ?? 0) + regainedUnits };
  const includedUnits = await includedLeft(state, terms);
  return { terms, wasFree, includedUnits, freeUnits: includedUnits + furtherUnits };
}

/**
 * Returns the included units that usage on later plans without a price has spent since the job's admission. That usage
 * would have been free without them, so it must not make the job cost money.
 */
export async function regainedUnitsOf(state: GateState, job: Job, plans: readonly Period[]): Promise<number> {
  const budget = await state.budget(job.feature, job.cycle);
  const spentUnits = cycleUnitsSpent(budget) - (job.admittedSpentUnits ?? 0);
  if (spentUnits <= 0) return 0;
  let freeUnits = 0;
  for (const period of new Map(plans.map((each) => [each.planKey, each])).values()) {
    const terms = await jobTermsOn(state, job, period);
    if (period.planKey === plans[0]?.planKey || (await terms.isPriced())) continue;
    for (const { includedUnits = 0 } of await usageOnPlan(state, terms)) freeUnits += includedUnits;
  }
  return Math.min(spentUnits, freeUnits);
}

/** Whether an edit has given a new price to the usage of a timeline period in the job's cycle. */
export async function isRepriced(state: GateState, job: Job, period: Period): Promise<boolean> {
  const terms = await jobTermsOn(state, job, period);
  const price = await priceInBudgetCycle(state, terms, terms);
  return price !== null && !isSameValue(price.rule, getOwnProperty(period.terms?.prices, job.feature));
}

export async function includedLeft(state: GateState, terms: Terms): Promise<number> {
  const { includedUnits = 0 } = await state.budget(terms.feature, terms.budgetCycle.name);
  return Math.max(0, ((await state.includedUnder(terms)) ?? 0) - includedUnits);
}

/** Returns what a plan without a price still allows beyond its included units, counting only the usage on that plan. */
export async function unpricedLeft(state: GateState, job: Job, terms: Terms): Promise<number> {
  const { unpricedLines = [] } = await state.budget(job.feature, job.cycle);
  const limitUnits = job.admittedLimitUnits ?? lastKnownUnits(await terms.limit()) ?? Infinity;
  const beyondUnits = limitUnits - ((await state.includedUnder(terms)) ?? 0);
  const usedUnits = sumUnits(unpricedLines.filter(({ planKey }) => planKey === terms.planKey));
  return Math.max(0, Math.min(beyondUnits, terms.planMaxOverageUnits ?? Infinity) - usedUnits);
}

export async function freeTierLeft(state: GateState, terms: Terms): Promise<number> {
  const tierUnits = await freeTierUnitsOf(state, terms);
  return tierUnits && Math.max(0, tierUnits - sumUnits(await usageOnPlan(state, terms)));
}

/** Returns the usage of each meter line that the terms' plan has in their cycle. */
async function usageOnPlan({ ctx, account, nowMs }: GateState, terms: Terms): Promise<UsageParts[]> {
  const usage: UsageParts[] = [];
  for (const meter of await metersOfCycle(ctx, account._id, terms.feature, terms.budgetCycle.name))
    for (const { planKey, parts } of await countedLinesOf(ctx, meter, nowMs))
      if (planKey === terms.planKey) usage.push(parts);
  return usage;
}
