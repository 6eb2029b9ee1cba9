import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { sumUnits } from "../../../lib/rules/gate/audit";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import { monthlyFee } from "../../../lib/rules/pricing/fees";
import type { Period, Purchase } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { UNITS_MAX } from "../../../lib/shared/units";
import type { Doc } from "../../_generated/dataModel";
import { countedLinesOf } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { endedPeriodOf, jobTermsOn, plansOfJob } from "../pricing/jobTerms";
import { lastKnownUnits } from "../pricing/limits";
import { currentPurchase, freeTierUnitsOf, isPriced, type KeptUnits, type Terms } from "../pricing/terms";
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
  const plans = await plansOfJob(state, job);
  const [firstPlan] = plans;
  if (firstPlan === undefined) return await jobTermsOn(state, job);
  const held = await heldUsageOf(state, job, units);
  const work = { earlier: plans.slice(0, -1), unpaidUnits: units - prepaidUnits, pricedBy: held.pricedBy };
  if (plans.length === 1) return await billingTermsOf(state, job, work);

  const first = await jobTermsOn(state, job, firstPlan);
  const wasFree =
    first.isZeroPriced || !(await isPriced(state, job.feature, termsStartMs(job), firstPlan.terms));
  const includedUnits = await includedLeft(state, first);
  const allowedUnits = includedUnits + (wasFree ? await unpricedLeft(state, job, first) : 0);
  const freeUnits = Math.min(held.firstUnits, allowedUnits);
  if (!held.isExtended && wasFree && freeUnits > 0 && freeUnits >= work.unpaidUnits)
    return await withFreeRoom(state, first, freeUnits, allowedUnits);
  if (!held.isExtended && !wasFree) {
    if (includedUnits > 0 && includedUnits >= work.unpaidUnits) return first;
    const tierUnits = await freeTierLeft(state, first);
    // Stripe would bill these units at the current plan's price, so they must not reach its meter.
    if (tierUnits > 0 && includedUnits + tierUnits >= work.unpaidUnits)
      return { ...first, isZeroPriced: first.planKey !== state.account.localPlanKey };
  }

  const firstIncluded = Math.min(freeUnits, includedUnits);
  const later = await freeExtensionsOf(state, job, plans, held, firstIncluded);
  return await billingTermsOf(state, job, work, {
    freeUnits: freeUnits - firstIncluded + later.freeUnits,
    includedUnits: firstIncluded + later.includedUnits,
    dailyUnits: first.dailyUnits,
  });
}

/** Divides the usage that extensions held at no price. `takenUnits` are the included units that the first hold takes. */
async function freeExtensionsOf(
  state: GateState,
  job: Job,
  plans: readonly Period[],
  { laterFreeUnits, freeBy }: HeldUsage,
  takenUnits: number,
): Promise<KeptUnits> {
  const period = plans.findLast(({ planKey }) => planKey === freeBy);
  // A correction can remove the plan from the customer's history.
  if (laterFreeUnits === 0 || period === undefined) return { freeUnits: laterFreeUnits, includedUnits: 0 };
  const terms = await jobTermsOn(state, job, period === plans.at(-1) ? undefined : period);
  const includedUnits = Math.min(
    laterFreeUnits,
    Math.max(0, (await includedLeft(state, terms)) - takenUnits),
  );
  const freeUnits = Math.min(laterFreeUnits - includedUnits, await unpricedLeft(state, job, terms));
  return { freeUnits, includedUnits };
}

interface Work {
  /** The plans that the customer has left since the job's admission. */
  readonly earlier: readonly Period[];
  /** The usage that grants cannot pay for. */
  readonly unpaidUnits: number;
  readonly pricedBy: HeldUsage["pricedBy"];
}

/** Returns the terms of the last plan that sells the feature and has room for the job, with the job's `free` units. */
async function billingTermsOf(
  state: GateState,
  job: Job,
  { earlier, unpaidUnits, pricedBy }: Work,
  free?: KeptUnits,
): Promise<Terms> {
  const termsOn = async (period?: Period): Promise<Terms> =>
    await withKeptUnits(state, await jobTermsOn(state, job, period), free);
  const ended = await endedPeriodOf(state, job);
  if (ended !== undefined) return await termsOn(ended);
  const current = await currentPurchase(state);
  const hasPrice = ({ terms }: Purchase): boolean => getOwnProperty(terms?.prices, job.feature) !== undefined;
  // A plan that the customer had left before an extension does not price that extension.
  const since = [...earlier, current].findLastIndex(({ planKey }) => planKey === pricedBy);
  const priced = earlier.slice(Math.max(0, since)).filter(hasPrice);
  const isSold = hasPrice(current) || Number(monthlyFee(current)) > 0;
  for (const period of isSold ? [undefined, ...priced.toReversed()] : priced.toReversed()) {
    const terms = await termsOn(period);
    const { usedUnits } = await state.budget(job.feature, job.cycle);
    const limitUnits = lastKnownUnits(await state.limitUnder(terms)) ?? Infinity;
    if (unpaidUnits <= Math.max(0, limitUnits - usedUnits)) return terms;
  }
  if (priced.length === 0)
    return await termsOn(
      current.planKey === null ? earlier.findLast(({ planKey }) => planKey !== null) : undefined,
    );
  // Every plan with a price would exceed its limit or the spending cap, which included units can still prevent.
  for (const period of [undefined, ...earlier.toReversed()]) {
    const terms = await termsOn(period);
    if (unpaidUnits <= (await includedLeft(state, terms))) return terms;
  }
  return await termsOn(priced[0]);
}

/** Adds a job's `free` units to the terms. Plans share included units, so it adds only those that the terms lack. */
async function withKeptUnits(state: GateState, terms: Terms, free?: KeptUnits): Promise<Terms> {
  if (free === undefined) return terms;
  const includedUnits = Math.max(0, free.includedUnits - (await includedLeft(state, terms)));
  return { ...terms, kept: { ...free, includedUnits } };
}

/**
 * Returns the terms of a plan without a price, with room for `freeUnits`. Later usage on other plans must not use up
 * that room, and a later link to Stripe must not bill it. `allowedUnits` is all that the plan still allows.
 */
async function withFreeRoom(
  state: GateState,
  terms: Terms,
  freeUnits: number,
  allowedUnits: number,
): Promise<Terms> {
  const { usedUnits } = await state.budget(terms.feature, terms.budgetCycle.name);
  const row = await terms.limit();
  const limitUnits =
    terms.planMaxOverageUnits === undefined
      ? Math.max(row?.limitUnits ?? Infinity, usedUnits + freeUnits)
      : Math.min(UNITS_MAX, usedUnits + allowedUnits);
  const raised = row && { ...row, limitUnits: limitUnits === Infinity ? null : limitUnits };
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
