/** Chooses the plan that bills a job, by "A plan change during a job" in docs/billing-rules.md. */
import type { SumsByKey } from "../sums.ts";
import { type Capacity, type CapacityCalculator, sumHeldUnits } from "./capacity.ts";
import type { Charges } from "./charges.ts";
import type { HoldWithTerms } from "./holds.ts";
import { featurePriceOf } from "./plans.ts";
import { proratesIncludedUnits } from "./purchases.ts";
import { type ExpectedStatementLine, monthlyUnits, type Terms } from "./terms.ts";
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
  readonly atMs: number;
}

/** How a job would be billed on one plan. */
interface JobOnPlan {
  readonly line: ExpectedStatementLine;
  /** The plan, with the customer's current settings. */
  readonly terms: Terms;
  readonly room: Capacity;
  readonly includedLeft: number;
  readonly keptFreeUnits?: number;
}

export function chooseJobPlan(bill: BillState, job: EndingJob): JobOnPlan {
  const { timeline, charges, spent } = bill;
  const { holds, units, prepaidUnits, atMs } = job;
  const admitted = holds[0]!;
  const { feature, budgetCycle } = admitted;
  const now = timeline.now(atMs);
  const left = timeline
    .since(timeline.counterpartOf(admitted.terms))
    .filter(({ plan }, index, all) => index + 1 < all.length && plan?.key !== all[index + 1]!.plan?.key);
  if (left.length === 0) return onPlan(bill, job, now);

  const movedAt = holds.findIndex(({ terms }) => terms.plan?.key !== admitted.terms.plan?.key);
  const [early, later] = movedAt < 0 ? [holds, []] : [holds.slice(0, movedAt), holds.slice(movedAt)];
  const laterUnits = Math.max(0, units - sumHeldUnits(early));
  const billing = lastSellerOf(bill, job, left, laterUnits > 0 ? later : []);
  const first = onPlan(bill, job, left[0]!);
  const wasFree = !charges.costsMoney({
    ...first.line,
    stripeCustomerId: admitted.terms.own.stripeCustomerId ?? null,
  });
  const allowedUnits = first.includedLeft + (wasFree ? unpricedLeft(bill, job, first) : 0);
  const freeUnits = Math.min(allowedUnits, budgetUnitsAmong(early, units));

  if (laterUnits === 0 && wasFree && freeUnits > 0 && freeUnits + prepaidUnits >= units) {
    const usedUnits = spent.of(`used ${feature} ${budgetCycle}`);
    return {
      ...first,
      line: charges.costsMoney(first.line) ? { ...first.line, link: null } : first.line,
      room: {
        ...first.room,
        limitUnits: Math.max(first.room.listedLimitUnits, usedUnits + freeUnits) + first.room.rolledUnits,
      },
    };
  }
  const givesMore = charges.costsMoney(billing.line) && first.includedLeft > billing.includedLeft;
  if (laterUnits === 0 && !wasFree && (first.includedLeft >= units || givesMore)) return first;
  const freeLater = later.filter(({ costsMoney }) => !costsMoney);
  const sharedUnits = Math.min(freeUnits, first.includedLeft, billing.includedLeft);
  return {
    ...billing,
    keptFreeUnits: freeUnits - sharedUnits + Math.min(laterUnits, sumHeldUnits(freeLater, null)),
  };
}

/** Finds the last plan that sells the feature and has room for the job. `left` are the plans that the customer has left. */
function lastSellerOf(
  bill: BillState,
  job: EndingJob,
  left: readonly Terms[],
  extensions: readonly HoldWithTerms[],
): JobOnPlan {
  const { feature, budgetCycle } = job.holds[0]!;
  const now = bill.timeline.now(job.atMs);
  const hasPrice = ({ plan }: Terms): boolean => featurePriceOf(plan, feature) !== undefined;
  const pricedKey = extensions.findLast(({ costsMoney }) => costsMoney)?.terms.plan?.key;
  const from = [...left, now].findLastIndex(({ plan }) => plan !== null && plan.key === pricedKey);
  const priced = left.filter((terms, index) => index >= from && hasPrice(terms));
  const usedUnits = bill.spent.of(`used ${feature} ${budgetCycle}`);
  const fitting = [...priced, ...(hasPrice(now) || now.plan?.fee ? [now] : [])]
    .map((terms) => onPlan(bill, job, terms))
    .findLast(({ room }) => job.units <= job.prepaidUnits + Math.max(0, room.limitUnits - usedUnits));
  const lastPlan = now.plan === null ? left.findLast(({ plan }) => plan !== null) : undefined;
  return fitting ?? onPlan(bill, job, priced[0] ?? lastPlan ?? now);
}

/** Returns what a plan that charges nothing still allows beyond its included units. */
function unpricedLeft({ charges }: BillState, { holds }: EndingJob, first: JobOnPlan): number {
  const { feature, budgetCycle } = holds[0]!;
  const { plan } = first.terms;
  const usedUnits = charges.all
    .filter((each) => each.feature === feature && each.budgetCycle === budgetCycle)
    .filter((each) => each.terms.plan?.key === plan?.key)
    .reduce((sum, { freeUnits = 0 }) => sum + freeUnits, 0);
  const heldLimit = Math.max(...holds.map(({ limitUnits }) => limitUnits));
  const limitUnits = heldLimit < Infinity ? heldLimit : first.room.listedLimitUnits;
  const { includedUnits } = first.room;
  return Math.max(
    0,
    Math.min(limitUnits - includedUnits, plan?.maxOverage?.[feature] ?? Infinity) - usedUnits,
  );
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

function onPlan({ timeline, capacity }: BillState, { holds, atMs }: EndingJob, billed: Terms): JobOnPlan {
  const { feature, budgetCycle } = holds[0]!;
  const line = { ...timeline.lineOf(timeline.current, feature, atMs), terms: billed };
  const terms = { ...billed, own: timeline.now(atMs).own };
  const started = timeline.cycleNamed(budgetCycle);
  const hasEnded = budgetCycle !== line.cycle;
  const isLaterPlan =
    hasEnded &&
    (billed === timeline.now(atMs) ||
      timeline.purchasesOf(timeline.cycles.at(started.endMs)).some((each) => each.terms === billed) ||
      billed.fromMs >= started.endMs);
  const amounts = [
    !isLaterPlan
      ? timeline.included(feature, started, billed, terms.own)
      : proratesIncludedUnits(billed.plan)
        ? undefined
        : monthlyUnits(billed, feature, terms.own),
    isLaterPlan || (hasEnded && billed === timeline.lastOf(started))
      ? timeline.included(feature, started)
      : undefined,
  ].filter((amount) => amount !== undefined);
  const room = capacity.of(feature, started, terms, atMs, {
    perDay: (isLaterPlan ? timeline.lastOf(started) : billed).plan?.includedPerDay?.[feature],
    bought: amounts.length === 0 ? undefined : Math.max(...amounts),
    rolls: timeline.lastOf(started).plan?.rollover?.[feature] !== undefined,
  });
  const includedLeft =
    Math.max(0, (room.included ?? 0) - capacity.givenOfCycle(feature, budgetCycle)) + room.dailyLeft;
  return { line, terms, room, includedLeft };
}
