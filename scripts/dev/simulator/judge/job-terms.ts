/**
 * Finds the terms that bill a job. If the job spans a change, its entry names the plan and splits the units, and this
 * module only checks them. tests/features/pricing/job-invariants tests the rule that chooses them.
 */
import { checkInvariant } from "../violation.ts";
import { type Capacity, type CapacityCalculator, sumHeldUnits } from "./capacity.ts";
import type { Charges } from "./charges.ts";
import { planOverageOf } from "./free-usage.ts";
import type { HoldWithTerms } from "./holds.ts";
import type { PlanEdit, RecordedSplit, Settlement } from "./operations.ts";
import { proratesIncludedUnits } from "./purchases.ts";
import { type ExpectedStatementLine, monthlyUnits, type Terms } from "./terms.ts";
import type { TermsTimeline } from "./timeline.ts";

interface BillState {
  readonly timeline: TermsTimeline;
  readonly charges: Charges;
  readonly capacity: CapacityCalculator;
  readonly planEdits: readonly PlanEdit[];
}

interface JobTerms extends Capacity {
  readonly line: ExpectedStatementLine;
  /** The plan, with the customer's current settings. */
  readonly terms: Terms;
  readonly split?: RecordedSplit;
}

const NO_UNITS: RecordedSplit = {
  units: 0,
  includedUnits: 0,
  prepaidUnits: 0,
  keptFreeUnits: 0,
  keptIncludedUnits: 0,
};

/** `holds` are the job's admission, and then its extensions. */
export function termsOfJob(bill: BillState, holds: readonly HoldWithTerms[], job: Settlement): JobTerms {
  const { timeline } = bill;
  const admitted = holds[0]!;
  const current = termsOn(bill, admitted, timeline.now(job.atMs), job.atMs);
  const versions = timeline.since(timeline.counterpartOf(admitted.terms));
  if (!spansChange(bill, holds, versions, current)) return current;
  if (job.entry === undefined) return { ...current, split: NO_UNITS };

  const { planKey, priceRevision, split } = job.entry;
  const stays = versions.flatMap((terms, index) => {
    const next = versions[index + 1];
    if (next === undefined) return { ...current, untilMs: job.atMs };
    return next.plan?.key === terms.plan?.key
      ? []
      : { ...termsOn(bill, admitted, terms, job.atMs), untilMs: next.fromMs };
  });
  // The customer can have had the plan twice, with an edit in between.
  const onPlan = stays.filter(({ terms }) => (terms.plan?.key ?? null) === planKey);
  const edits = bill.planEdits.filter(({ request }) => request.key === planKey);
  const revisionAt = (untilMs: number): number | undefined => {
    let index = edits.findLastIndex(({ atMs }) => atMs <= untilMs);
    // A correction counts from the time of the edit that it replaces.
    while (edits[index + 1]?.request.correct) index += 1;
    return edits[index]?.priceRevision;
  };
  const billed = onPlan.findLast(({ untilMs }) => revisionAt(untilMs) === priceRevision) ?? onPlan.at(-1);
  checkInvariant(
    billed !== undefined,
    "a job is billed by a plan that it ran under",
    () => `${job.jobId} on ${planKey}`,
  );
  const freeUnits = holds.reduce((sum, hold) => sum + hold.freeUnits, 0);
  checkInvariant(
    split.keptFreeUnits <= Math.min(freeUnits, sumHeldUnits(holds)),
    "a job keeps no more free units than it held",
    () => `${job.jobId} kept ${split.keptFreeUnits} of ${freeUnits}`,
  );
  // A refund in the previous cycle can roll more units over while the job runs. Its terms at the hold have those too.
  const allowances = [
    ...holds.map(
      ({ included = 0, rolledUnits }) => included + Math.max(0, current.rolledUnits - rolledUnits),
    ),
    ...stays.map(({ included = 0 }) => included),
  ];
  const leftUnits = Math.max(...allowances) - bill.capacity.givenOfCycle(job.feature, admitted.budgetCycle);
  const spentUnits = split.includedUnits - split.keptFreeUnits - (split.day?.dailyUnits ?? 0);
  checkInvariant(
    spentUnits <= Math.max(0, leftUnits),
    "a job gets no more included units than one of its plans has left",
    () => `${job.jobId} got ${spentUnits} of ${leftUnits}`,
  );
  return { ...billed!, split };
}

/** Whether the job has seen another plan, or any change across its cycle's end, or now lacks what a hold had. */
function spansChange(
  { charges }: BillState,
  holds: readonly HoldWithTerms[],
  versions: readonly Terms[],
  { terms, line, included = 0, day }: JobTerms,
): boolean {
  if (versions.length > 1 && holds[0]!.budgetCycle !== line.cycle) return true;
  if ([...versions, ...holds.map((hold) => hold.terms)].some(({ plan }) => plan?.key !== terms.plan?.key))
    return true;
  const maxOverageOf = ({ plan }: Terms): number => planOverageOf(plan, line.feature);
  return holds.some(
    (hold) =>
      hold.costsMoney !== charges.costsMoney(line) ||
      (hold.included ?? 0) > included ||
      (!hold.costsMoney && maxOverageOf(hold.terms) > maxOverageOf(terms)) ||
      (hold.terms.plan?.includedPerDay?.[hold.feature] ?? 0) > (day?.units ?? 0),
  );
}

function termsOn(
  { timeline, capacity }: BillState,
  { feature, budgetCycle }: HoldWithTerms,
  billed: Terms,
  atMs: number,
): JobTerms {
  const line = { ...timeline.lineOf(timeline.current, feature, atMs), terms: billed };
  const terms = { ...billed, own: timeline.now(atMs).own };
  const started = timeline.cycleNamed(budgetCycle);
  const amounts = [timeline.included(feature, started, billed, terms.own)];
  // A job that outlasts its cycle has that cycle's included units, or a month of the plan's if those are more.
  if (budgetCycle !== line.cycle)
    amounts.push(
      timeline.included(feature, started),
      proratesIncludedUnits(billed.plan) ? undefined : monthlyUnits(billed, feature, terms.own),
    );
  const listed = amounts.filter((units) => units !== undefined);
  const room = capacity.of(feature, started, terms, atMs, {
    bought: listed.length === 0 ? undefined : Math.max(...listed),
    perDay: billed.plan?.includedPerDay?.[feature],
    rolls: timeline.lastOf(started).plan?.rollover?.[feature] !== undefined,
  });
  return { ...room, line, terms };
}
