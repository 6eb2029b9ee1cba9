import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { sumUnits } from "../../../lib/rules/gate/audit";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import { monthlyFee } from "../../../lib/rules/pricing/fees";
import type { Period, Purchase } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import { countedLinesOf } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { endedPeriodOf, jobTermsOn, plansOfJob } from "../pricing/jobTerms";
import { lastKnownUnits } from "../pricing/limits";
import { currentPurchase, freeTierUnitsOf, isPriced, type Terms } from "../pricing/terms";
import { type HeldUsage, heldUsageOf } from "./jobHolds";
import { termsAtProvider } from "./providerJobPlan";
import type { GateState } from "./state";

/**
 * Chooses the plan that bills a job. After a plan change, work that was free when it was held stays free, and other
 * work is billed by the last plan that sells it and has room for it.
 */

type Job = Doc<"jobs">;

/** Returns the terms for settling `units` of a job, of which grants can pay up to `prepaidUnits`. */
export async function termsOfJob(
  state: GateState,
  job: Job,
  units: number,
  prepaidUnits: number = 0,
): Promise<Terms> {
  if (hasExternalProvider(state.account)) return await termsAtProvider(state, job, units);
  const [firstPlan, ...laterPlans] = await plansOfJob(state, job);
  if (firstPlan === undefined) return await jobTermsOn(state, job);
  const held = await heldUsageOf(state, job, units);
  const earlier = [firstPlan, ...laterPlans].slice(0, -1);
  const billing = await billingTermsOf(state, job, earlier, units - prepaidUnits, held);
  if (earlier.length === 0) return billing;

  const first = await jobTermsOn(state, job, firstPlan);
  const includedUnits = await includedLeft(state, first);
  const wasFree =
    first.isZeroPriced || !(await isPriced(state, job.feature, termsStartMs(job), firstPlan.terms));
  const unpricedUnits = wasFree ? await unpricedLeft(state, job, first) : 0;
  const freeUnits = Math.min(held.firstUnits, includedUnits + unpricedUnits);
  if (!held.isExtended && wasFree && freeUnits > 0 && freeUnits + prepaidUnits >= units)
    return await withFreeRoom(state, first, freeUnits);
  if (!held.isExtended && !wasFree && (await givesMoreAway(state, first, billing, units))) return first;
  // The job cannot stay on its first plan as a whole, so it brings its free units along. Plans share included units.
  const sharedUnits = Math.min(freeUnits, includedUnits, await includedLeft(state, billing));
  return { ...billing, keptFreeUnits: freeUnits - sharedUnits + held.laterFreeUnits };
}

/** Returns the terms of the last plan that sells the feature and has room for the job's `unpaidUnits`. */
async function billingTermsOf(
  state: GateState,
  job: Job,
  earlier: readonly Period[],
  unpaidUnits: number,
  { pricedBy }: HeldUsage,
): Promise<Terms> {
  const ended = await endedPeriodOf(state, job);
  if (ended !== undefined) return await jobTermsOn(state, job, ended);
  const current = await currentPurchase(state);
  const hasPrice = ({ terms }: Purchase): boolean => getOwnProperty(terms?.prices, job.feature) !== undefined;
  // A plan that the customer had left before an extension does not price that extension.
  const since = [...earlier, current].findLastIndex(({ planKey }) => planKey === pricedBy);
  const priced = earlier.slice(Math.max(0, since)).filter(hasPrice);
  const isSold = hasPrice(current) || Number(monthlyFee(current)) > 0;
  for (const period of isSold ? [undefined, ...priced.toReversed()] : priced.toReversed()) {
    const terms = await jobTermsOn(state, job, period);
    const { usedUnits } = await state.budget(job.feature, job.cycle);
    const limitUnits = lastKnownUnits(await state.limitUnder(terms)) ?? Infinity;
    if (unpaidUnits <= Math.max(0, limitUnits - usedUnits)) return terms;
  }
  const lastPlan = current.planKey === null ? earlier.findLast(({ planKey }) => planKey !== null) : undefined;
  return await jobTermsOn(state, job, priced[0] ?? lastPlan);
}

/** Whether a job's first plan, which has a price, gives all of the job away, or more of it than the `later` plan. */
async function givesMoreAway(state: GateState, first: Terms, later: Terms, units: number): Promise<boolean> {
  const freeUnitsOn = async (terms: Terms): Promise<number> =>
    (await includedLeft(state, terms)) + (await freeTierLeft(state, terms));
  const freeUnits = await freeUnitsOn(first);
  if (freeUnits >= units) return freeUnits > 0;
  return (await later.isPriced()) && freeUnits > (await freeUnitsOn(later));
}

/**
 * Returns the terms of a plan without a price, with room for `freeUnits`. Later usage on other plans must not use up
 * that room, and a later link to Stripe must not bill it.
 */
async function withFreeRoom(state: GateState, terms: Terms, freeUnits: number): Promise<Terms> {
  const { usedUnits } = await state.budget(terms.feature, terms.budgetCycle.name);
  const row = await terms.limit();
  const limitUnits = row?.limitUnits ?? null;
  const raised = row && {
    ...row,
    limitUnits: limitUnits === null ? null : Math.max(limitUnits, usedUnits + freeUnits),
  };
  return {
    ...terms,
    planMaxOverageUnits: undefined,
    isZeroPriced: terms.isZeroPriced || (await terms.isPriced()),
    limit: () => Promise.resolve(raised),
    isPriced: () => Promise.resolve(false),
  };
}

async function includedLeft(state: GateState, terms: Terms): Promise<number> {
  const { includedUnits = 0 } = await state.budget(terms.feature, terms.budgetCycle.name);
  return Math.max(0, ((await state.includedUnder(terms)) ?? 0) - includedUnits);
}

/** Returns what a plan without a price still allows beyond its included units, counting only the usage on that plan. */
async function unpricedLeft(state: GateState, job: Job, terms: Terms): Promise<number> {
  const { unpricedLines = [] } = await state.budget(job.feature, job.cycle);
  const limitUnits = job.admittedLimitUnits ?? lastKnownUnits(await terms.limit()) ?? Infinity;
  const beyondUnits = limitUnits - ((await state.includedUnder(terms)) ?? 0);
  const usedUnits = sumUnits(unpricedLines.filter(({ planKey }) => planKey === terms.planKey));
  return Math.max(0, Math.min(beyondUnits, terms.planMaxOverageUnits ?? Infinity) - usedUnits);
}

async function freeTierLeft(state: GateState, terms: Terms): Promise<number> {
  let leftUnits = await freeTierUnitsOf(state, terms);
  if (leftUnits === 0) return 0;
  for (const meter of await metersOfCycle(
    state.ctx,
    state.account._id,
    terms.feature,
    terms.budgetCycle.name,
  ))
    for (const { planKey, parts } of await countedLinesOf(state.ctx, meter, state.nowMs))
      if (planKey === terms.planKey) leftUnits -= parts.units;
  return Math.max(0, leftUnits);
}
