import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { monthlyFee } from "../../../lib/rules/pricing/fees";
import { lastPeriodOfEachPlan } from "../../../lib/rules/pricing/job-plan";
import type { Period, Purchase } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { UNITS_MAX } from "../../../lib/shared/units";
import type { Doc } from "../../_generated/dataModel";
import { endedPeriodOf, jobTermsOn, periodsSinceAdmission } from "../pricing/jobTerms";
import { lastKnownUnits, limitOfAtLeast } from "../pricing/limits";
import { currentPurchase, type KeptUnits, type Terms } from "../pricing/terms";
import {
  type Allowance,
  allowanceIn,
  freeTierLeft,
  includedLeft,
  isRepriced,
  regainedUnitsOf,
  unpricedLeft,
  withOverdraft,
} from "./jobAllowance";
import { type HeldUsage, heldUsageOf } from "./jobHolds";
import { prepaidBalance } from "./lowBalance";
import { termsAtProvider } from "./providerJobPlan";
import type { GateState } from "./state";

/**
 * Chooses the plan that bills a job. After a change of plan or terms, work that was free when it was held stays free,
 * and other work is billed by the last plan that sells it and has room for it.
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
  const periods = await periodsSinceAdmission(state, job);
  const plans = lastPeriodOfEachPlan(periods);
  if (periods[0] === undefined || plans[0] === undefined) return await jobTermsOn(state, job);
  const held = await heldUsageOf(state, job, units);
  const work = { earlier: plans.slice(0, -1), unpaidUnits: units - prepaidUnits, pricedBy: held.pricedBy };

  // An edit does not take free units from the job either, unless it also reprices the usage before it.
  const start = periods[0] === plans[0] || (await isRepriced(state, job, periods[0])) ? plans[0] : periods[0];
  const admitted = await allowanceIn(state, job, start, job);
  const latest = await allowanceIn(state, job, plans[0]);
  const isCut = latest.freeUnits < Math.min(held.firstUnits, admitted.freeUnits);
  if (!isCut && !held.isExtended && plans.length === 1) return await billingTermsOf(state, job, work);
  // An expired job's late usage is recorded as an event, which any open grant can pay for.
  const grantUnits = job.status === "running" ? prepaidUnits : await prepaidBalance(state, job.feature);
  const first = await withOverdraft(state, job, isCut ? admitted : latest, held.earlyUnits, grantUnits);
  const { claim, ...regained } = await regainedUnitsOf(state, job, plans, first, held, grantUnits);
  const freeUnits = Math.min(held.firstUnits, first.freeUnits) - claim.owedUnits;
  const coveredUnits = first.wasFree ? freeUnits : first.freeUnits;
  const isCovered =
    regained.freeUnits + regained.includedUnits + claim.owedUnits === 0 &&
    coveredUnits >= Math.max(1, work.unpaidUnits);
  // A job cannot stay on the current plan or on an outdated version, because later edits and usage would reach its line.
  const canStay = first.terms.planKey === null || (!isCut && first.terms.planKey !== plans.at(-1)?.planKey);
  const staying =
    canStay && !held.isExtended && isCovered
      ? { ...(await coveringTermsOf(state, first, freeUnits, work.unpaidUnits)), claim }
      : undefined;
  if (staying && (units <= freeUnits || (await hasOtherUnits(state, first, grantUnits)))) return staying;

  const furtherUnits = Math.max(0, freeUnits - first.includedUnits);
  const includedUnits = freeUnits - furtherUnits + regained.includedUnits;
  const later = await freeExtensionsOf(state, job, plans, held, includedUnits);
  const spentUnits = includedUnits + later.includedUnits;
  const terms = await billingTermsOf(state, job, work, {
    freeUnits: (first.wasFree ? furtherUnits : 0) + regained.freeUnits + later.freeUnits,
    regainedUnits: regained.freeUnits,
    includedUnits: spentUnits + (await includedInPricedExtensions(state, first.terms, held, spentUnits)),
    dailyUnits: first.terms.dailyUnits,
    tierUnits: first.wasFree ? 0 : furtherUnits,
    planKey: first.terms.planKey ?? undefined,
    planUnits: first.terms.includedUnits ?? undefined,
  });
  const isOnCurrentPlan = terms.planKey === plans.at(-1)?.planKey;
  if (staying && !(isOnCurrentPlan && (await includesMore(state, terms, first)))) return staying;
  return { ...terms, claim: { ...claim, extendedFreeUnits: later.includedUnits } };
}

/**
 * Whether a job has free units other than included ones, or a hold in an ended or reduced grant. On a later plan, it
 * would lose those, or add them to that plan's included units.
 */
async function hasOtherUnits(state: GateState, first: Allowance, grantUnits: number): Promise<boolean> {
  if (first.freeUnits > first.includedUnits) return true;
  return grantUnits > (await prepaidBalance(state, first.terms.feature));
}

/** Whether a plan's own included units would pay for more of a job than its `first` allowance, and so save a grant. */
async function includesMore(state: GateState, terms: Terms, first: Allowance): Promise<boolean> {
  // Only a cycle's included units are shared between plans, so only those can take each other's place.
  if (terms.dailyUnits || first.terms.dailyUnits) return false;
  if (terms.caps.some(({ counts }) => counts === "plan")) return false;
  return (await includedLeft(state, { ...terms, kept: undefined })) > first.freeUnits;
}

/** Returns the included units that covered extensions on a plan with a price, beyond the job's `spentUnits`. */
async function includedInPricedExtensions(
  state: GateState,
  terms: Terms,
  { laterPriced }: HeldUsage,
  spentUnits: number,
): Promise<number> {
  let coveredUnits = 0;
  for (const { units, includedUnits } of laterPriced) {
    const leftUnits = await includedLeft(state, { ...terms, includedUnits, dailyUnits: undefined });
    coveredUnits = Math.max(coveredUnits, Math.min(units, leftUnits - spentUnits));
  }
  return coveredUnits;
}

/** Returns the terms for a job that stays on its first plan, because that plan's free units and the grants cover it. */
async function coveringTermsOf(
  state: GateState,
  { terms: firstTerms, wasFree, includedUnits, freeUnits: allowedUnits }: Allowance,
  freeUnits: number,
  unpaidUnits: number,
): Promise<Terms> {
  const terms = { ...firstTerms, heldFreeUnits: freeUnits };
  if (wasFree) return await withFreeRoom(state, terms, freeUnits, allowedUnits);
  const tierUnits = Math.max(freeUnits, unpaidUnits) - includedUnits;
  if (includedUnits > 0 && tierUnits <= 0) return terms;
  // On the job's line, other usage could fill the tiers first. That must not bill units that a grant or an ended cycle covers.
  if (tierUnits > 0 && (freeUnits > unpaidUnits || terms.budgetCycle.name !== state.cycle.name)) {
    const planKey = terms.planKey ?? undefined;
    return { ...terms, kept: { freeUnits: tierUnits, includedUnits: 0, tierUnits, planKey } };
  }
  // Stripe would bill the units in the free tiers at the current plan's price, so they must not reach its meter.
  return { ...terms, isZeroPriced: terms.planKey !== state.account.localPlanKey };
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

/** Adds a job's `free` units to the terms. Of its included units and free tiers, it adds only what the terms lack. */
async function withKeptUnits(state: GateState, terms: Terms, free?: KeptUnits): Promise<Terms> {
  if (free === undefined) return terms;
  const lackingUnits = free.includedUnits - (await includedLeft(state, terms));
  const tierUnits =
    free.tierUnits &&
    Math.max(0, free.tierUnits + Math.min(0, lackingUnits) - (await freeTierLeft(state, terms)));
  const freeUnits = free.freeUnits + (tierUnits ?? 0);
  const kept = { ...free, freeUnits, tierUnits, includedUnits: Math.max(0, lackingUnits) };
  return { ...terms, kept, heldFreeUnits: free.freeUnits + free.includedUnits };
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
  const raised =
    terms.planMaxOverageUnits === undefined
      ? limitOfAtLeast(row, usedUnits + freeUnits)
      : row && { ...row, limitUnits: Math.min(UNITS_MAX, usedUnits + allowedUnits) };
  return {
    ...terms,
    planMaxOverageUnits: undefined,
    isZeroPriced: terms.isZeroPriced || (await terms.isPriced()),
    limit: () => Promise.resolve(raised),
    isPriced: () => Promise.resolve(false),
  };
}
