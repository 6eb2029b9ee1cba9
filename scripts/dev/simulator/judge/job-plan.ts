/** Chooses the plan that bills a job, by "A plan change during a job" in docs/billing-rules.md. */
import type { SumsByKey } from "../sums.ts";
import { type Capacity, type CapacityCalculator, sumHeldUnits } from "./capacity.ts";
import type { Charges } from "./charges.ts";
import { followsChange, type HoldWithTerms, perDayOf } from "./holds.ts";
import { featurePriceOf } from "./plans.ts";
import { proratesIncludedUnits } from "./purchases.ts";
import type { Claim } from "./regainable.ts";
import { capsOf, type ExpectedStatementLine, monthlyUnits, type Terms } from "./terms.ts";
import type { TermsTimeline } from "./timeline.ts";

interface BillState {
  readonly timeline: TermsTimeline;
  readonly charges: Charges;
  readonly spent: SumsByKey;
  readonly capacity: CapacityCalculator;
}

interface EndingJob {
  /** The admission, and then the extensions. */
  readonly holds: readonly HoldWithTerms[];
  readonly units: number;
  /** What grants can pay. */
  readonly prepaidUnits: number;
  /** Whether the job's hold adds to that, because its grant has ended. */
  readonly holdsEndedGrant: boolean;
  /** Returns the unused units of grants with these keys that have ended, and that no job holds. */
  readonly lapsedUnitsOf: (keys: readonly string[]) => number;
  readonly atMs: number;
}

/** How a job would be billed on one plan. */
interface JobOnPlan {
  readonly line: ExpectedStatementLine;
  /** The plan, with the customer's current settings. */
  readonly terms: Terms;
  readonly room: Capacity;
  readonly includedLeft: number;
  readonly kept?: KeptUnits;
  /** The units that were free when the job held them, and that no grant pays for. */
  readonly heldFreeUnits?: number;
  readonly claim?: Claim;
}

/** The units that were free when a job held them, and that it keeps on the plan that bills it. */
export interface KeptUnits {
  readonly freeUnits: number;
  readonly includedUnits: number;
  /** The part of `freeUnits` that usage without a price had spent. */
  readonly regainedUnits: number;
  /** The plan that admitted the job, and its included units. */
  readonly planKey: string | undefined;
  readonly planUnits: number;
  /** The daily units of the plan that admitted the job. */
  readonly daily: Pick<Capacity, "day" | "dailyLeft">;
}

export function chooseJobPlan(bill: BillState, job: EndingJob): JobOnPlan {
  const { timeline, charges, spent } = bill;
  const { holds, units, prepaidUnits, atMs } = job;
  const admitted = holds[0]!;
  const { feature, budgetCycle } = admitted;
  const now = timeline.now(atMs);
  const versions = timeline.since(timeline.counterpartOf(admitted.terms));
  // A correction can have made an edit from before the job immediate.
  const original =
    versions.findLast(({ step, plan }) => step < admitted.step && plan?.key === versions[0]!.plan?.key) ??
    versions[0]!;
  const left = versions.filter(
    ({ plan }, index, all) => index + 1 < all.length && plan?.key !== all[index + 1]!.plan?.key,
  );

  const movedAt = holds.findIndex((hold) => followsChange(hold, admitted));
  const early = movedAt < 0 ? holds : holds.slice(0, movedAt);
  const later = holds.slice(early.length);
  const laterUnits = Math.max(0, units - sumHeldUnits(early));
  const { price } = timeline.priceOf({
    ...timeline.lineOf(original, feature, admitted.atMs),
    step: admitted.step,
    stripeCustomerId: null,
  });
  const start = price && price !== featurePriceOf(original.plan, feature) ? (left[0] ?? now) : original;
  const whenHeld = allowanceOf(
    bill,
    job,
    onPlan(bill, job, start, 0, admitted.includedUnits, perDayOf(admitted), start === original),
  );
  const whenLeft = allowanceOf(bill, job, onPlan(bill, job, left[0] ?? now));
  const earlyUnits = budgetUnitsAmong(early, units);
  const isCut = whenLeft.allowedUnits < Math.min(earlyUnits, whenHeld.allowedUnits);
  if (left.length === 0 && !isCut && laterUnits === 0) return onPlan(bill, job, now);
  const { first, wasFree, allowedUnits: leftUnits } = isCut ? whenHeld : whenLeft;
  const paidUnits = [...spent.names()]
    .filter((name) => name.startsWith(`prepaid ${feature} `) && name >= `prepaid ${feature} ${budgetCycle}`)
    .reduce((sum, name) => sum + spent.of(name), 0);
  const unpaidUnits = units - laterUnits - prepaidUnits - paidUnits;
  const wholeUnits = wasFree && first.room.includedUnits === 0 ? unpricedAllowance(job, first) : 0;
  const allowedUnits = Math.max(leftUnits, Math.min(wholeUnits, unpaidUnits));
  const ownUnits = Math.min(allowedUnits, earlyUnits);

  const givenUnits = bill.capacity.givenOfCycle(feature, budgetCycle);
  const regainable = bill.capacity.regainableIn(`${feature} ${budgetCycle}`);
  const stays = regainable.since(admitted.atMs);
  const freePlans = (stays.length > 0 ? [...left, now] : [])
    .slice(1)
    .map((terms) => onPlan(bill, job, terms))
    .filter(({ line }) => !charges.costsMoney(line));
  const overspent = [first, ...freePlans].map(({ room }) => Math.max(0, givenUnits - (room.included ?? 0)));
  const shortage = {
    startMs: admitted.atMs,
    lackingUnits: Math.max(0, earlyUnits - allowedUnits),
    overUnits: Math.min(...overspent),
  };
  const displaced = regainable.displaced(shortage);
  const freedUnits = Math.min(
    displaced.reduce((sum, { free }) => sum + free, 0),
    Math.max(
      0,
      stays.reduce((sum, stay) => sum + stay.units, shortage.overUnits - overspent[0]!),
    ),
  );
  const spareUnits = freePlans.map(({ includedLeft }) => includedLeft - first.includedLeft);
  const regainedIncluded = Math.min(freedUnits, Math.max(0, ...spareUnits));
  const otherUnits = displaced.reduce((sum, { other }) => sum + other, 0);
  const restUnits = Math.max(0, units - laterUnits - allowedUnits - freedUnits - otherUnits);
  const lapsedUnits = Math.max(
    0,
    job.lapsedUnitsOf(stays.flatMap((stay) => stay.grantKeys ?? [])) -
      Math.max(0, ...stays.map((stay) => stay.lapsedUnits ?? 0)),
  );
  const spareGrantUnits = prepaidUnits + lapsedUnits - restUnits;
  const dueUnits = Math.min(
    freedUnits - regainedIncluded,
    regainable.grantUnitsOf(shortage, spareGrantUnits),
  );
  const stillFree = freePlans.filter(({ line }) => !timeline.priceOf(line).price);
  const crowded = stays.filter(({ room }) =>
    stillFree.some(({ terms }) => terms.plan?.key === room?.planKey),
  );
  const crowdedUnits = regainable.owedUnitsOf(
    crowded,
    ownUnits,
    first.includedLeft,
    spareGrantUnits - dueUnits,
  );
  const grantUnits = Math.max(0, dueUnits - lapsedUnits);
  const owedUnits = Math.max(0, crowdedUnits - Math.max(0, lapsedUnits - dueUnits));
  const regainedUnits = freedUnits - grantUnits;
  const freeUnits = ownUnits - owedUnits;
  const claim: Claim = {
    ...shortage,
    heldUnits: earlyUnits,
    wasFree,
    freeHolds: holds.flatMap((hold, index) => {
      const atMs = hold.costsMoney ? undefined : hold.stayAtMs;
      if (atMs === undefined && !(wasFree && index < early.length)) return [];
      const leftUnits = Math.max(0, units - sumHeldUnits(holds.slice(0, index)));
      return [{ atMs: atMs ?? admitted.atMs, units: Math.min(leftUnits, sumHeldUnits([hold])) }];
    }),
    extendedFreeUnits: 0,
    regainedUnits: freedUnits - regainedIncluded,
    grantUnits,
    owedUnits,
    lapsedUnits: Math.min(lapsedUnits, dueUnits + crowdedUnits),
    includedUnits: first.includedLeft,
    restUnits,
  };

  const canStay =
    laterUnits + regainedUnits + owedUnits === 0 &&
    (first.terms.plan === null || (!isCut && first.terms.plan.key !== now.plan?.key));
  let staying: JobOnPlan | undefined;
  if (canStay && wasFree && freeUnits > 0 && freeUnits + prepaidUnits >= units) {
    const usedUnits = spent.of(`used ${feature} ${budgetCycle}`);
    const limitUnits =
      first.terms.plan?.maxOverage?.[feature] === undefined
        ? Math.max(first.room.listedLimitUnits, usedUnits + freeUnits)
        : usedUnits + allowedUnits;
    staying = {
      ...first,
      heldFreeUnits: freeUnits,
      claim,
      line: charges.costsMoney(first.line) ? { ...first.line, link: null } : first.line,
      room: {
        ...first.room,
        limitUnits: limitUnits + first.room.rolledUnits,
      },
    };
  }
  if (canStay && !wasFree && first.includedLeft > 0 && first.includedLeft + prepaidUnits >= units)
    staying = { ...first, heldFreeUnits: freeUnits, claim };

  const freeLater = later.filter((hold) => !hold.costsMoney && sumHeldUnits([hold], null) > 0);
  const freeKey = freeLater.at(-1)?.terms.plan?.key;
  const freeTerms = [...left, now].findLast(({ plan }) => plan !== null && plan.key === freeKey);
  const extended = freeTerms && onPlan(bill, job, freeTerms);
  const heldUnits = Math.min(laterUnits, sumHeldUnits(freeLater, null));
  const firstIncluded = Math.min(freeUnits, first.includedLeft) + regainedIncluded;
  const laterIncluded = Math.min(heldUnits, Math.max(0, (extended?.includedLeft ?? 0) - firstIncluded));
  const laterFree = Math.min(
    heldUnits - laterIncluded,
    extended ? unpricedLeft(bill, job, extended) : Infinity,
  );
  const started = timeline.cycleNamed(budgetCycle);
  const spentUnits = firstIncluded + laterIncluded;
  // Each priced extension's included units cover the job up to that extension, and the last one's cover all of it.
  const priced = later.filter(({ costsMoney }) => costsMoney);
  const coveredUnits = [0, ...priced.map(({ includedUnits }) => includedUnits)].map((bought, index) => {
    const { included = 0 } = bill.capacity.of(feature, started, first.terms, atMs, {
      bought: bought - timeline.addOns.unitsOf(feature, started),
      perDay: undefined,
      rolls: timeline.lastOf(started).plan?.rollover?.[feature] !== undefined,
    });
    const next = priced[index];
    const untilUnits = next === undefined ? Infinity : sumHeldUnits(later.slice(0, later.indexOf(next)));
    const includedLeft = included - bill.capacity.givenOfCycle(feature, budgetCycle);
    return Math.min(includedLeft, spentUnits + Math.min(laterUnits, untilUnits) - heldUnits);
  });
  const seller = lastSellerOf(bill, job, left, laterUnits > 0 ? later : [], {
    freeUnits: freeUnits + regainedUnits - firstIncluded + laterFree,
    includedUnits: Math.max(spentUnits, ...coveredUnits),
    regainedUnits: regainedUnits - regainedIncluded,
    planKey: first.terms.plan?.key,
    planUnits: first.room.included ?? 0,
    daily: first.room,
  });
  const savesGrants =
    units > freeUnits &&
    !job.holdsEndedGrant &&
    allowedUnits === first.includedLeft &&
    [first, seller].every(({ room }) => !room.day?.units) &&
    seller.terms.plan?.key === now.plan?.key &&
    capsOf(seller.terms, feature).every(({ counts }) => counts !== "plan") &&
    onPlan(bill, job, now).includedLeft > allowedUnits;
  if (staying && !savesGrants) return staying;
  return { ...seller, claim: { ...claim, extendedFreeUnits: laterIncluded } };
}

/** Counts the units that a version of the job's first plan still gives for free. */
function allowanceOf(
  bill: BillState,
  job: EndingJob,
  first: JobOnPlan,
): { first: JobOnPlan; wasFree: boolean; allowedUnits: number } {
  const stripeCustomerId = job.holds[0]!.terms.own.stripeCustomerId ?? null;
  const wasFree = !bill.charges.costsMoney({ ...first.line, stripeCustomerId });
  return {
    first,
    wasFree,
    allowedUnits: first.includedLeft + (wasFree ? unpricedLeft(bill, job, first) : 0),
  };
}

/** Finds the last plan that sells the feature and has room for the job. `left` are the plans that the customer has left. */
function lastSellerOf(
  bill: BillState,
  job: EndingJob,
  left: readonly Terms[],
  extensions: readonly HoldWithTerms[],
  free: KeptUnits,
): JobOnPlan {
  const { feature, budgetCycle } = job.holds[0]!;
  const now = bill.timeline.now(job.atMs);
  const hasPrice = ({ plan }: Terms): boolean => featurePriceOf(plan, feature) !== undefined;
  const pricedKey = extensions.findLast(({ costsMoney }) => costsMoney)?.terms.plan?.key;
  const from = [...left, now].findLastIndex(({ plan }) => plan !== null && plan.key === pricedKey);
  const priced = left.filter((terms, index) => index >= from && hasPrice(terms));
  const usedUnits = bill.spent.of(`used ${feature} ${budgetCycle}`);
  const fitting = [...priced, ...(hasPrice(now) || now.plan?.fee ? [now] : [])]
    .map((terms) => keepingOn(bill, job, terms, free))
    .findLast(({ room }) => job.units <= job.prepaidUnits + Math.max(0, room.limitUnits - usedUnits));
  const lastPlan = now.plan === null ? left.findLast(({ plan }) => plan !== null) : undefined;
  if (fitting !== undefined || priced[0] === undefined)
    return fitting ?? keepingOn(bill, job, lastPlan ?? now, free);
  const covering = [...left, now]
    .map((terms) => keepingOn(bill, job, terms, free))
    .findLast(({ includedLeft }) => job.units <= job.prepaidUnits + includedLeft);
  return covering ?? keepingOn(bill, job, priced[0], free);
}

/** Returns how a plan would bill a job that keeps its `free` units. Plans share included units. */
function keepingOn(bill: BillState, job: EndingJob, billed: Terms, free: KeptUnits): JobOnPlan {
  const includedUnits = Math.max(0, free.includedUnits - onPlan(bill, job, billed).includedLeft);
  return {
    ...onPlan(bill, job, billed, free.freeUnits + includedUnits),
    kept: { ...free, includedUnits },
    heldFreeUnits: free.freeUnits + free.includedUnits,
  };
}

/** Returns what a plan that charges nothing still allows beyond its included units. */
function unpricedLeft({ charges }: BillState, job: EndingJob, first: JobOnPlan): number {
  const { feature, budgetCycle } = job.holds[0]!;
  const { plan } = first.terms;
  const usedUnits = charges.all
    .filter((each) => each.feature === feature && each.budgetCycle === budgetCycle)
    .filter((each) => each.terms.plan?.key === plan?.key)
    .reduce((sum, { freeUnits = 0 }) => sum + freeUnits, 0);
  return Math.max(0, unpricedAllowance(job, first) - usedUnits);
}

function unpricedAllowance({ holds }: EndingJob, first: JobOnPlan): number {
  const heldLimit = Math.max(...holds.map(({ limitUnits }) => limitUnits));
  const limitUnits = heldLimit < Infinity ? heldLimit : first.room.listedLimitUnits;
  const maxOverage = first.terms.plan?.maxOverage?.[holds[0]!.feature] ?? Infinity;
  return Math.min(limitUnits - first.room.includedUnits, maxOverage);
}

/** Returns how many of the first `units` of the holds are in the budget. */
function budgetUnitsAmong(holds: readonly HoldWithTerms[], units: number): number {
  let [leftUnits, budgetUnits] = [units, 0];
  for (const part of holds.flatMap(({ parts }) => parts)) {
    const takenUnits = Math.min(leftUnits, part.units);
    leftUnits -= takenUnits;
    if (part.grantKey === null) budgetUnits += takenUnits;
  }
  return budgetUnits;
}

/** Returns a month of a plan's included units, in which seats that the current cycle added have only their share. */
function laterPlanUnits(
  timeline: TermsTimeline,
  feature: string,
  billed: Terms,
  atMs: number,
): number | undefined {
  const [now, cycle] = [timeline.now(atMs), timeline.cycles.at(atMs)];
  const units = monthlyUnits(billed, feature, now.own);
  const isOfCycle = billed === now || timeline.purchasesOf(cycle).some(({ terms }) => terms === billed);
  if (units === undefined || !isOfCycle || billed.plan?.includedPerSeat?.[feature] === undefined)
    return units;
  return Math.min(units, timeline.included(feature, cycle, billed, now.own) ?? units);
}

function onPlan(
  { timeline, capacity }: BillState,
  { holds, atMs }: EndingJob,
  billed: Terms,
  keptUnits = 0,
  leastIncludedUnits = 0,
  leastPerDay = 0,
  isAtAdmission = false,
): JobOnPlan {
  const { feature, budgetCycle } = holds[0]!;
  const line = { ...timeline.lineOf(timeline.current, feature, atMs), terms: billed };
  const terms = { ...billed, own: timeline.now(atMs).own };
  const started = timeline.cycleNamed(budgetCycle);
  const hasEnded = budgetCycle !== line.cycle;
  const isLaterPlan =
    hasEnded &&
    !isAtAdmission &&
    (billed === timeline.now(atMs) ||
      timeline.purchasesOf(timeline.cycles.at(started.endMs)).some((each) => each.terms === billed) ||
      billed.fromMs >= started.endMs);
  const ofPlan = !isLaterPlan
    ? timeline.included(feature, started, billed, hasEnded ? timeline.lastOf(started).own : terms.own)
    : proratesIncludedUnits(billed.plan)
      ? undefined
      : laterPlanUnits(timeline, feature, billed, atMs);
  const hasCycle = isLaterPlan || (hasEnded && billed === timeline.lastOf(started));
  const ofCycle = hasCycle ? timeline.included(feature, started) : undefined;
  const planPerDay = billed.plan?.includedPerDay?.[feature];
  const cyclePerDay = isLaterPlan ? timeline.lastOf(started).plan?.includedPerDay?.[feature] : planPerDay;
  const lostPerDay = Math.max(0, (cyclePerDay ?? 0) - (planPerDay ?? 0));
  const hasPlanAmount = ofPlan !== undefined && ofPlan >= (ofCycle ?? 0) + lostPerDay;
  const perDay = hasPlanAmount && cyclePerDay ? cyclePerDay - lostPerDay : cyclePerDay;
  const amounts = [hasPlanAmount ? ofPlan : ofCycle].filter((amount) => amount !== undefined);
  const leastBought = leastIncludedUnits - timeline.addOns.unitsOf(feature, started);
  if (leastBought > Math.max(0, ...amounts)) {
    amounts.push(leastBought);
    terms.own = { ...terms.own, included: { [feature]: leastBought } };
  }
  const room = capacity.of(feature, started, terms, atMs, {
    perDay: leastPerDay > (perDay ?? 0) ? leastPerDay : perDay,
    bought: amounts.length === 0 ? undefined : Math.max(...amounts),
    keptUnits,
    rolls: timeline.lastOf(started).plan?.rollover?.[feature] !== undefined,
  });
  const includedLeft =
    Math.max(0, (room.included ?? 0) - capacity.givenOfCycle(feature, budgetCycle)) +
    room.dailyLeft +
    keptUnits;
  return { line, terms, room, includedLeft };
}
