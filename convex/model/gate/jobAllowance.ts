import { cyclesBetween } from "../../../lib/rules/dashboard/months";
import { sumUnits } from "../../../lib/rules/gate/audit";
import type { Allowance, JobPlan } from "../../../lib/rules/gate/job-price";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import type { HoldTerms } from "../../../lib/rules/gate/types";
import { keptFreeUnitsOf } from "../../../lib/rules/ledger/days";
import { sumParts, type UsageParts } from "../../../lib/rules/ledger/parts";
import { monthlyFee } from "../../../lib/rules/pricing/fees";
import { lastPeriodOfEachPlan } from "../../../lib/rules/pricing/job-plan";
import type { Period } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { isSameValue } from "../../../lib/shared/same-value";
import type { Doc } from "../../_generated/dataModel";
import { countedLinesOf } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { jobTermsOn } from "../pricing/jobTerms";
import { lastKnownUnits } from "../pricing/limits";
import { currentPurchase, freeTierUnitsOf, isLinkedAt, type Terms } from "../pricing/terms";
import type { GateState } from "./state";
import { priceInBudgetCycle } from "./unpricedUsage";

/** Reads what the plans that a job ran under, and the terms of its holds, still give for free. */

type Job = Doc<"jobs">;

export interface PlanWithTerms extends JobPlan {
  readonly terms: Terms;
}

/** Describes the plan of an `earlier` timeline period, or else the current plan. */
export async function describePlan(state: GateState, job: Job, earlier?: Period): Promise<PlanWithTerms> {
  const purchase = earlier ?? (await currentPurchase(state));
  const terms = await jobTermsOn(state, job, earlier);
  const isPriced = await terms.isPriced();
  const hasPlanCap = terms.caps.some(({ counts }) => counts === "plan");
  const limitUnits = lastKnownUnits(await state.limitUnder(terms));
  const { usedUnits } = await state.budget(job.feature, job.cycle);
  // The job held nothing in this plan's caps. If only they restrict free usage, the plan must not take the job.
  const canSell = isPriced || limitUnits !== null || terms.caps.length === 0;
  const listsPrice = getOwnProperty(purchase.terms?.prices, job.feature) !== undefined;
  // `isPriced` uses today's link to Stripe, so it is also true of the free plan that a new subscriber has left.
  const sinceMs = Math.max(earlier?.fromMs ?? state.nowMs, termsStartMs(job));
  return {
    ...(await allowanceUnder(state, job, terms, isPriced)),
    terms,
    hasPrice: listsPrice ? canSell : isPriced && (await isLinkedAt(state, sinceMs)),
    hasFee: canSell && Number(monthlyFee(purchase)) > 0,
    hasPlanCap,
    roomUnits: Math.max(0, (limitUnits ?? Infinity) - usedUnits),
    takenUnits: isPriced ? 0 : await unitsTakenOn(state, terms, hasPlanCap),
  };
}

async function unitsTakenOn(state: GateState, terms: Terms, hasPlanCap: boolean): Promise<number> {
  const { includedUnits = 0, prepaidUnits = 0 } = await usageOnPlan(state, terms, state.cycle.name);
  // Usage beyond a cap on the plan's units needs its grant, so it has none to give back.
  return includedUnits + (hasPlanCap ? 0 : prepaidUnits);
}

/**
 * An edit of a hold's plan can raise its allowance. Only a price that also applies to earlier usage can lower it.
 * `periods` start at the job's admission.
 */
export async function allowanceOfHold(
  state: GateState,
  job: Job,
  hold: HoldTerms,
  periods: readonly Period[],
): Promise<Allowance> {
  const found = hold.fromUnits === 0 ? 0 : periods.findIndex(({ planKey }) => planKey === hold.planKey);
  // The first plan stands in for one that a correction has removed from the history.
  const since = periods.slice(Math.max(0, found));
  const latest = await jobTermsOn(state, job, lastPeriodOfEachPlan(since)[0]);
  const terms = {
    ...(await termsWithMoreIncluded(state, hold, latest)),
    planMaxOverageUnits: Math.max(hold.maxOverageUnits ?? Infinity, latest.planMaxOverageUnits ?? Infinity),
  };
  const isPriced = hold.isPriced || (await isRepriced(state, job, since[0]!));
  const allowance = await allowanceUnder(state, job, terms, isPriced);
  // An entry records the tiers of one plan, so only the first plan's are kept. Two jobs cannot keep the same ones.
  if (found > 0) return { ...allowance, tierUnits: 0 };
  const { keptTierUnits } = await state.budget(job.feature, job.cycle);
  const keptUnits = getOwnProperty(keptTierUnits, latest.planKey ?? "") ?? 0;
  return { ...allowance, tierUnits: Math.max(0, allowance.tierUnits - keptUnits) };
}

/** An edit can trade rolled or daily units for others. The job gets the larger of the two totals, and never a mix. */
async function termsWithMoreIncluded(state: GateState, hold: HoldTerms, latest: Terms): Promise<Terms> {
  const held = {
    ...latest,
    includedUnits: hold.unitsPerCycle ?? 0,
    dailyUnits: hold.unitsPerDay || undefined,
    hasRollover: hold.hasRollover ?? false,
  };
  const edited = {
    ...latest,
    includedUnits: includedByPlan(state, latest),
    hasRollover: held.hasRollover && latest.hasRollover,
  };
  return ((await state.includedUnder(edited)) ?? 0) > ((await state.includedUnder(held)) ?? 0)
    ? edited
    : held;
}

/** Leaves out add-ons and the customer's own included units, because they can have come with a later plan. */
function includedByPlan({ account }: GateState, { feature, includedUnits, addOnUnits }: Terms): number {
  return getOwnProperty(account.included, feature) === undefined ? (includedUnits ?? 0) - addOnUnits : 0;
}

/** Usage on other plans spends the included units, but neither this plan's tiers nor the rest of its limit. */
async function allowanceUnder(
  state: GateState,
  job: Job,
  terms: Terms,
  isPriced: boolean,
): Promise<Allowance> {
  const budget = await state.budget(job.feature, job.cycle);
  const includedUnits = (await state.includedUnder(terms)) ?? 0;
  return {
    planKey: terms.planKey,
    isPriced,
    unitsPerDay: terms.dailyUnits ?? 0,
    includedUnits: Math.max(0, includedUnits - (budget.includedUnits ?? 0)),
    tierUnits: isPriced ? await tierUnitsLeft(state, terms) : 0,
    unpricedUnits: isPriced ? 0 : await unpricedUnitsLeft(state, job, terms, includedUnits),
  };
}

async function tierUnitsLeft(state: GateState, terms: Terms): Promise<number> {
  const tierUnits = await freeTierUnitsOf(state, terms);
  if (tierUnits === 0) return 0;
  return Math.max(0, tierUnits - (await usageOnPlan(state, terms, terms.budgetCycle.name)).units);
}

/** Returns what a plan without a price still allows beyond its `includedUnits`. */
async function unpricedUnitsLeft(
  state: GateState,
  job: Job,
  terms: Terms,
  includedUnits: number,
): Promise<number> {
  const budget = await state.budget(job.feature, job.cycle);
  const limitUnits = job.admittedLimitUnits ?? lastKnownUnits(await terms.limit()) ?? Infinity;
  const overageUnits = (terms.planMaxOverageUnits ?? Infinity) - keptFreeUnitsOf(budget);
  const usedUnits = sumUnits(budget.unpricedLines?.filter(({ planKey }) => planKey === terms.planKey) ?? []);
  return Math.max(0, Math.min(limitUnits - includedUnits, overageUnits) - usedUnits);
}

/** Whether an edit has given a new price to the usage of a timeline period. */
async function isRepriced(state: GateState, job: Job, period: Period): Promise<boolean> {
  const terms = await jobTermsOn(state, job, period);
  const price = await priceInBudgetCycle(state, terms, terms);
  return price !== null && !isSameValue(price.rule, getOwnProperty(period.terms?.prices, job.feature));
}

/** Adds up a plan's statement lines from the job's cycle to `lastCycle`, with the entries of this transaction. */
async function usageOnPlan(state: GateState, terms: Terms, lastCycle: string): Promise<UsageParts> {
  const { ctx, account, nowMs } = state;
  const { feature, planKey } = terms;
  const cycles = cyclesBetween(account, terms.budgetCycle.name, lastCycle);
  const lines = await state.once(`lines ${feature} ${cycles.join()}`, async () => {
    const meters = await Promise.all(cycles.map((cycle) => metersOfCycle(ctx, account._id, feature, cycle)));
    return (await Promise.all(meters.flat().map((meter) => countedLinesOf(ctx, meter, nowMs)))).flat();
  });
  const unwritten = cycles.includes(state.cycle.name) ? [...state.entries.values()].flat() : [];
  return sumParts([
    ...lines.flatMap((line) => (line.planKey === planKey ? line.parts : [])),
    ...unwritten.filter((entry) => entry.terms?.feature === feature && entry.terms.planKey === planKey),
  ]);
}
