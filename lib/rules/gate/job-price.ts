import { assertSplit } from "../../shared/units.ts";

/*
 * Prices a job whose terms changed while it ran. The numbered steps are the four sentences of "A plan change during a
 * job" in docs/billing-rules.md. The gate's README defines kept, lost, taken and replaced units, and lists what must
 * hold for every input.
 */

export interface FreeUnits {
  /** All plans count the same spent included units, so two plans' amounts never add up. */
  readonly includedUnits: number;
  /** Units in the free tiers of a price. */
  readonly tierUnits: number;
  /** Units in the rest of a limit that has no price. */
  readonly unpricedUnits: number;
}

/** What a plan still gives for free in the job's cycle. */
export interface Allowance extends FreeUnits {
  readonly planKey: string | null;
  readonly isPriced: boolean;
  readonly unitsPerDay: number;
}

/** The usage that fills one hold, with the parts of it that were held in included units and in grants. */
export interface HeldUsage {
  readonly units: number;
  readonly includedUnits: number;
  readonly prepaidUnits: number;
}

export interface UsedHold extends HeldUsage {
  /** What is left now under the terms that placed the hold. */
  readonly allowance: Allowance;
}

export interface JobPlan extends Allowance {
  /** Whether it has a price for the feature, even "0" or one that only Stripe knows. */
  readonly hasPrice: boolean;
  readonly hasFee: boolean;
  /** Whether it has a cap with `counts: "plan"`. */
  readonly hasPlanCap: boolean;
  /** What its limit and the spending cap still allow. */
  readonly roomUnits: number;
  /** The included and prepaid units that usage on this plan has taken, if it has no price. */
  readonly takenUnits: number;
}

export interface JobGrants {
  /** What the grants can pay now. */
  readonly units: number;
  /** The part of `units` that other jobs hold. */
  readonly othersUnits: number;
  /** Whether `units` includes the job's hold in a grant that has ended or was reduced. */
  readonly hasEndedHold: boolean;
}

export interface JobFacts<Plan extends JobPlan = JobPlan> {
  /** The usage. Late usage can exceed the holds. */
  readonly units: number;
  /** The job's holds, and the plans that it ran under. Both are in time order, and neither is empty. */
  readonly holds: readonly UsedHold[];
  readonly plans: readonly Plan[];
  /** The plan of a subscription that ended while the job ran. */
  readonly endedPlan?: Plan;
  readonly grants: JobGrants;
  /** What grants have paid since the job's cycle began. */
  readonly spentGrantUnits: number;
  /** The taken units that earlier jobs have got back. */
  readonly replacedUnits: number;
  readonly hasOutlastedCycle: boolean;
  /** Whether the usage is sent to Stripe, which would bill an earlier plan's free tiers at the current price. */
  readonly isSentToStripe: boolean;
}

export interface JobPrice<Plan extends JobPlan> {
  /** The plan on whose statement line the job goes. */
  readonly plan: Plan;
  /** The units for which neither money nor a grant pays. */
  readonly freeUnits: number;
  /** The part of `freeUnits` that `plan` does not give by itself. */
  readonly kept: FreeUnits;
  /** The part of `kept.unpricedUnits` that replaces what usage on a free plan took. */
  readonly replacedUnits: number;
  /** The most that grants may pay. */
  readonly grantUnits: number;
}

export function priceJob<Plan extends JobPlan>(job: JobFacts<Plan>): JobPrice<Plan> {
  const held = freeUnitsOfHolds(job);
  const free = withReplacedUnits(job, held.free, held.lostUnits);
  const grantUnits = mustSpareHeldGrants(job)
    ? unitsBesideOtherJobs(job.grants, held.prepaidUnits + held.lostUnits)
    : job.grants.units;
  const seller = job.endedPlan ?? lastPlanWithRoom(job, free, grantUnits);
  // Replaced units are not the first plan's, so a job that has some cannot stay there.
  const stays = totalOf(free) === totalOf(held.free) && staysOnFirstPlan(job, free, grantUnits, seller);
  const kept = stays ? keptOnFirstPlan(job, free) : keptOn(seller, free, job.holds);
  const freeUnits = totalOf(free);
  assertSplit("A job's price", job.units, [
    kept.includedUnits,
    kept.tierUnits,
    kept.unpricedUnits,
    freeUnits - totalOf(kept),
    job.units - freeUnits,
  ]);
  return {
    plan: stays ? job.plans[0]! : seller,
    freeUnits,
    kept,
    replacedUnits: free.unpricedUnits - held.free.unpricedUnits,
    grantUnits,
  };
}

/**
 * Step 1: Gives each hold what its own terms have left, in the order of payment. `lostUnits` were held in included
 * units or in grants, which other usage has spent since.
 */
function freeUnitsOfHolds(job: JobFacts): { free: FreeUnits; prepaidUnits: number; lostUnits: number } {
  const free = { includedUnits: 0, tierUnits: 0, unpricedUnits: 0 };
  let prepaidUnits = 0;
  let lostUnits = 0;
  const mostRoom = Math.max(...job.plans.map((plan) => plan.roomUnits));
  for (const hold of job.holds) {
    const { units, allowance } = hold;
    const grantsLeft = job.grants.units - prepaidUnits;
    const limitLeft = Math.max(0, allowance.unpricedUnits - free.unpricedUnits);

    // While its limit has room, a hold leaves alone the included units that other jobs held.
    const wanted = Math.max(hold.includedUnits, hold.prepaidUnits, units - limitLeft);
    // Included units count toward the limit, so they save a held grant only as far as some plan has room.
    const allowed = Math.max(mostRoom - totalOf(free), units - Math.min(hold.prepaidUnits, grantsLeft));
    const included = least(units, wanted, allowed, allowance.includedUnits - free.includedUnits);
    const prepaid = least(units - included, hold.prepaidUnits, grantsLeft);
    const tier = least(units - included - prepaid, allowance.tierUnits - free.tierUnits);
    // Other usage can use up a limit without a price. As without the change, grants then pay, and the rest is free.
    const beyondGrants = units - Math.max(included, hold.includedUnits) - grantsLeft - job.spentGrantUnits;
    const mostUnpriced = allowance.isPriced ? 0 : Math.max(limitLeft, beyondGrants);
    const unpriced = least(units - included - hold.prepaidUnits, mostUnpriced);

    free.includedUnits += included;
    free.tierUnits += tier;
    free.unpricedUnits += unpriced;
    prepaidUnits += prepaid;
    const coveredWhenHeld = least(units - tier - unpriced, hold.includedUnits + hold.prepaidUnits);
    lostUnits += Math.max(0, coveredWhenHeld - included - prepaid);
  }
  return { free, prepaidUnits, lostUnits };
}

/** Step 2: A free plan with room replaces lost units: from its included units, and then for what its usage took. */
function withReplacedUnits(job: JobFacts, free: FreeUnits, lostUnits: number): FreeUnits {
  // Each visit to a plan reports all of that plan's usage, so a plan counts once.
  const byKey = new Map(job.plans.filter((plan) => !plan.isPriced).map((plan) => [plan.planKey, plan]));
  const freePlans = [...byKey.values()];
  const mostRoom = Math.max(0, ...freePlans.map((plan) => plan.roomUnits));
  const mostIncluded = Math.max(0, ...freePlans.map((plan) => plan.includedUnits));
  const takenUnits = freePlans.reduce((sum, plan) => sum + plan.takenUnits, 0) - job.replacedUnits;

  const units = least(lostUnits, mostRoom - totalOf(free));
  const included = least(units, mostIncluded - free.includedUnits);
  return {
    includedUnits: free.includedUnits + included,
    tierUnits: free.tierUnits,
    unpricedUnits: free.unpricedUnits + least(units - included, takenUnits),
  };
}

/** Step 3: A job with nothing to bill stays on its plan, unless the `next` plan's included units would save a grant. */
function staysOnFirstPlan(job: JobFacts, free: FreeUnits, grantUnits: number, next: JobPlan): boolean {
  const { units, holds, plans } = job;
  const first = plans[0]!;
  if (holds.length > 1 || first.planKey === plans.at(-1)?.planKey) return false;
  const freeUnits = totalOf(free);
  if (freeUnits === 0 || freeUnits + grantUnits < units) return false;

  // Only a cycle's included units and open grants are worth the same on both plans.
  const isRationed = [first, next].some((plan) => plan.hasPlanCap || plan.unitsPerDay > 0);
  if (isRationed || freeUnits > free.includedUnits || job.grants.hasEndedHold) return true;
  return freeUnits >= Math.min(units, next.includedUnits);
}

/** Step 4: Returns the last plan that sells the feature and has room, but none from before an extension with a price. */
function lastPlanWithRoom<Plan extends JobPlan>(
  job: JobFacts<Plan>,
  free: FreeUnits,
  grantUnits: number,
): Plan {
  const { units, holds, plans } = job;
  const current = plans.at(-1)!;
  const extension = holds.slice(1).findLast(({ allowance }) => allowance.isPriced);
  const since = plans.findLastIndex(({ planKey }) => planKey === extension?.allowance.planKey);
  const sellers = plans
    .slice(Math.max(0, since))
    .filter((plan) => plan.hasPrice || (plan.hasFee && plan === current));
  const hasRoom = (plan: Plan): boolean =>
    units - grantUnits - totalOf(keptOn(plan, free, holds)) <= plan.roomUnits;
  return (
    sellers.findLast(hasRoom) ??
    sellers.find(({ hasPrice }) => hasPrice) ??
    plans.findLast(({ planKey }) => planKey !== null) ??
    current
  );
}

/**
 * Whether a later free plan has admitted jobs without counting this job's hold, which is in neither its cap nor its
 * cycle. If this job spent the grants that those jobs hold, nothing would pay for them.
 */
function mustSpareHeldGrants({ plans, hasOutlastedCycle }: JobFacts): boolean {
  return plans.slice(1).some((plan) => !plan.isPriced && (plan.hasPlanCap || hasOutlastedCycle));
}

/** Returns what grants can pay without the units that other jobs hold. The job's `ownUnits` come before those. */
export function unitsBesideOtherJobs(grants: JobGrants, ownUnits: number): number {
  return least(grants.units, Math.max(ownUnits, grants.units - grants.othersUnits));
}

/** Returns the `free` units that a plan does not give by itself. */
function keptOn(plan: Allowance, free: FreeUnits, holds: readonly UsedHold[]): FreeUnits {
  const spareUnits = Math.max(0, plan.includedUnits - free.includedUnits) + plan.tierUnits;
  const isStillFree = !plan.isPriced && holds.every(({ allowance }) => allowance.planKey === plan.planKey);
  return {
    includedUnits: Math.max(0, free.includedUnits - plan.includedUnits),
    tierUnits: Math.max(0, free.tierUnits - spareUnits),
    unpricedUnits: isStillFree ? 0 : free.unpricedUnits,
  };
}

function keptOnFirstPlan(job: JobFacts, free: FreeUnits): FreeUnits {
  const first = job.plans[0]!;
  // Included units that the customer has gained since, such as an add-on's, must not pay for what is free anyway.
  if (first.includedUnits > job.holds[0]!.allowance.includedUnits) return { ...free, includedUnits: 0 };
  const canFillTiers = !job.hasOutlastedCycle && !job.isSentToStripe;
  return keptOn(canFillTiers ? first : { ...first, tierUnits: 0 }, free, job.holds);
}

export function totalOf(free: FreeUnits): number {
  return free.includedUnits + free.tierUnits + free.unpricedUnits;
}

/** Returns the smallest amount, but not less than 0. */
function least(...amounts: number[]): number {
  return Math.max(0, Math.min(...amounts));
}
