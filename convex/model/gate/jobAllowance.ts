import { cyclesBetween } from "../../../lib/rules/dashboard/months";
import { sumUnits } from "../../../lib/rules/gate/audit";
import { owedUnitsOf } from "../../../lib/rules/gate/crowding";
import {
  type Claim,
  displacedBy,
  type FreeStay,
  grantUnitsOf,
  staysSince,
} from "../../../lib/rules/gate/free-stays";
import { grantEndMs } from "../../../lib/rules/gate/grants";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import { remainingUnits } from "../../../lib/rules/gate/quota";
import { slicesOf, sumSlices } from "../../../lib/rules/gate/slices";
import { cycleUnitsSpent } from "../../../lib/rules/ledger/days";
import type { Period } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { isSameValue } from "../../../lib/shared/same-value";
import type { Doc } from "../../_generated/dataModel";
import { countedLinesOf } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { jobTermsOn } from "../pricing/jobTerms";
import { lastKnownUnits } from "../pricing/limits";
import { freeTierUnitsOf, isPriced, type KeptUnits, type Terms } from "../pricing/terms";
import type { HeldUsage } from "./jobHolds";
import { includedPlusRolloverUnits } from "./rollover";
import { type GateState, isGrant } from "./state";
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

/** Returns a job's allowance in a timeline period of its first plan, with at least the `least` included units. */
export async function allowanceIn(
  state: GateState,
  job: Job,
  period: Period,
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
  const includedUnits = await includedLeft(state, terms);
  const budget = await state.budget(job.feature, job.cycle);
  const keptTierUnits = getOwnProperty(budget.keptTierUnits, terms.planKey ?? "") ?? 0;
  const furtherUnits = wasFree
    ? await unpricedLeft(state, job, terms)
    : Math.max(0, (await freeTierLeft(state, terms)) - keptTierUnits);
  return { terms, wasFree, includedUnits, freeUnits: includedUnits + furtherUnits };
}

/**
 * Returns the held units beyond the `first` allowance that it lacks only because of usage without a price. The job gets
 * them as that usage would have after it: from the unspent included units of its plan, then from grants, and otherwise for free.
 */
export async function regainedUnitsOf(
  state: GateState,
  job: Job,
  plans: readonly Period[],
  first: Allowance,
  { firstUnits, earlyUnits, holds }: HeldUsage,
  prepaidUnits: number,
): Promise<KeptUnits & { claim: Claim }> {
  const budget = await state.budget(job.feature, job.cycle);
  const [startMs, lackingUnits] = [termsStartMs(job), Math.max(0, firstUnits - first.freeUnits)];
  const stays = staysSince(budget.freeStays, startMs);
  const overspentOn = async (terms: Terms): Promise<number> =>
    Math.max(0, cycleUnitsSpent(budget) - ((await includedPlusRolloverUnits(state, terms)) ?? 0));
  const firstOverUnits = await overspentOn(first.terms);
  let [overUnits, spareUnits] = [firstOverUnits, 0];
  const freePlanKeys = new Set<string | null>();
  for (const period of stays.length > 0 ? plans.slice(1) : []) {
    const terms = await jobTermsOn(state, job, period);
    if (await terms.isPriced()) continue;
    if (!(await isRepriced(state, job, period))) freePlanKeys.add(period.planKey);
    overUnits = Math.min(overUnits, await overspentOn(terms));
    spareUnits = Math.max(spareUnits, (await includedLeft(state, terms)) - first.includedUnits);
  }
  const shortage = { startMs, lackingUnits, overUnits };
  const { free, other } = displacedBy(stays, shortage);
  // A free plan can include more than the first plan, and the job regains none of the difference.
  const units = Math.min(sumUnits(free), Math.max(0, sumUnits(stays) - firstOverUnits + overUnits));
  const includedUnits = Math.min(units, spareUnits);
  // The rest of the job has the first claim to the grants, and priced work that came later has the last.
  const restUnits = Math.max(0, earlyUnits - first.freeUnits - units - sumUnits(other));
  const regainedUnits = units - includedUnits;
  const lapsedUnits = await lapsedUnitsOf(state, job, stays);
  const leftUnits = prepaidUnits + lapsedUnits - restUnits;
  const displacedUnits = Math.min(regainedUnits, grantUnitsOf(free, leftUnits));
  // Usage that an edit has priced since then is billed in full, so the job owes nothing for it.
  const crowded = stays.filter(({ room }) => room && freePlanKeys.has(room.planKey));
  const own = { units: firstUnits - lackingUnits, includedUnits: first.includedUnits };
  const crowdedUnits = owedUnitsOf(crowded, own, leftUnits - displacedUnits);
  const grantUnits = Math.max(0, displacedUnits - lapsedUnits);
  const claim = {
    ...shortage,
    heldUnits: firstUnits,
    wasFree: first.wasFree,
    holds,
    extendedFreeUnits: 0,
    regainedUnits,
    grantUnits,
    owedUnits: Math.max(0, displacedUnits + crowdedUnits - lapsedUnits) - grantUnits,
    lapsedUnits: Math.min(lapsedUnits, displacedUnits + crowdedUnits),
    includedUnits: first.includedUnits,
    restUnits,
  };
  return { freeUnits: regainedUnits - grantUnits, includedUnits, claim };
}

/** Returns the units of ended grants that could have paid for the stays' usage. No other grant pays in their place. */
async function lapsedUnitsOf(state: GateState, job: Job, stays: readonly FreeStay[]): Promise<number> {
  // A running job's hold has been released, and what it held in an ended grant has not lapsed.
  const { balances } = sumSlices(job.status === "running" ? slicesOf(job) : []);
  let lapsedUnits = 0;
  for (const id of new Set(stays.flatMap(({ grantIds = [] }) => grantIds))) {
    const grant = await state.balance(id);
    if (grant && isGrant(grant) && grantEndMs(grant) <= state.nowMs)
      lapsedUnits += remainingUnits(grant.units - (balances.get(id)?.heldUnits ?? 0), grant);
  }
  const claimedUnits = Math.max(0, ...stays.map((stay) => stay.lapsedUnits ?? 0));
  return Math.max(0, lapsedUnits - claimedUnits);
}

/**
 * Raises the `first` allowance toward the `heldUnits` if unenforced usage has used up its free limit. Without the plan
 * change, the units that no grant has paid or can pay (`prepaidUnits`) would be an overdraft, which is not billed.
 */
export async function withOverdraft(
  state: GateState,
  job: Job,
  first: Allowance,
  heldUnits: number,
  prepaidUnits: number,
): Promise<Allowance> {
  // With included units, priced usage on a later plan could have caused the gap instead.
  if (!first.wasFree || (await state.includedUnder(first.terms))) return first;
  let unpaidUnits = heldUnits - prepaidUnits;
  for (const cycle of cyclesBetween(state.account, job.cycle, state.cycle.name))
    unpaidUnits -= (await state.budget(job.feature, cycle)).prepaidUnits ?? 0;
  const freeUnits = Math.min(await unpricedAllowance(state, job, first.terms), unpaidUnits);
  return { ...first, freeUnits: Math.max(first.freeUnits, freeUnits) };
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
  const usedUnits = sumUnits(unpricedLines.filter(({ planKey }) => planKey === terms.planKey));
  return Math.max(0, (await unpricedAllowance(state, job, terms)) - usedUnits);
}

async function unpricedAllowance(state: GateState, job: Job, terms: Terms): Promise<number> {
  const limitUnits = job.admittedLimitUnits ?? lastKnownUnits(await terms.limit()) ?? Infinity;
  const beyondUnits = limitUnits - ((await state.includedUnder(terms)) ?? 0);
  return Math.min(beyondUnits, terms.planMaxOverageUnits ?? Infinity);
}

export async function freeTierLeft(state: GateState, terms: Terms): Promise<number> {
  const { ctx, account, nowMs } = state;
  let leftUnits = await freeTierUnitsOf(state, terms);
  if (leftUnits === 0) return 0;
  for (const meter of await metersOfCycle(ctx, account._id, terms.feature, terms.budgetCycle.name))
    for (const { planKey, parts } of await countedLinesOf(ctx, meter, nowMs))
      if (planKey === terms.planKey) leftUnits -= parts.units;
  return Math.max(0, leftUnits);
}
