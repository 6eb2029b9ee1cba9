import { termsStartMs } from "../../../lib/rules/gate/lease";
import type { LimitRow } from "../../../lib/rules/gate/limit-cache";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import type { Doc } from "../../_generated/dataModel";
import { jobTermsOn } from "../pricing/jobTerms";
import { cachedLimitOf, lastKnownUnits, limitOfAtLeast } from "../pricing/limits";
import type { Terms } from "../pricing/terms";
import { heldUsageOf } from "./jobHolds";
import type { GateState } from "./state";

/**
 * Returns the terms for settling a job of an external provider's customer. There, a plan change starts another billing
 * agreement, and the date of the usage decides which agreement bills it.
 */
export async function termsAtProvider(state: GateState, job: Doc<"jobs">, units: number): Promise<Terms> {
  const { nowMs } = state;
  const held = await heldUsageOf(state, job, units);
  const freeUnits = (job.isUnpriced ? held.firstUnits : 0) + held.laterFreeUnits;
  const terms = await withRoomFor(state, job, await jobTermsOn(state, job), freeUnits);
  const agreements = await state.agreements();
  const [firstId, currentId] = [termsStartMs(job), nowMs].map((atMs) => agreementAt(agreements, atMs));
  if (firstId === null || firstId === currentId) return terms;

  const [priced, current] = [held.pricedBy ?? (job.isUnpriced ? null : firstId), currentId].map((id) =>
    agreements.find(({ agreementId }) => agreementId === id),
  );
  // A billing event can announce the new plan before its prices have been read.
  const row = await cachedLimitOf(state, job.feature);
  const isPricedNow = current !== undefined && (row?.planKey === current.planKey ? row?.isPriced : undefined);
  // Without a limit, even a plan that has no price spends grants first.
  if (priced === undefined && isPricedNow === false && lastKnownUnits(await terms.limit()) !== null)
    return terms;
  // Included units reach no meter, so no agreement bills them.
  const kept = { freeUnits, includedUnits: 0 };
  if (priced === undefined || priced === current || isPricedNow) return { ...terms, kept };

  const laterStartsMs = agreements.flatMap(({ fromMs }) => (fromMs > priced.fromMs ? fromMs : []));
  const atMs = Math.min(priced.untilMs ?? nowMs, ...laterStartsMs) - 1;
  return { ...terms, atMs, kept, isPriced: () => Promise.resolve(true) };
}

/** Raises the limit, because under a lower one a grant would pay for units that were free when the job held them. */
async function withRoomFor(
  state: GateState,
  job: Doc<"jobs">,
  terms: Terms,
  freeUnits: number,
): Promise<Terms> {
  if (freeUnits === 0) return terms;
  const { usedUnits } = await state.budget(job.feature, job.cycle);
  const limit = async (): Promise<LimitRow | null> => {
    // The room ends at the highest limit that the job ran under, because other jobs can have used some of it.
    const later = (await state.agreements()).filter(({ fromMs }) => fromMs > termsStartMs(job));
    const { earlierPlans = [] } = (await cachedLimitOf(state, job.feature)) ?? {};
    const plans = earlierPlans.filter((plan) => later.some(({ planKey }) => planKey === plan.planKey));
    const limits = [job.admittedLimitUnits, ...plans.map(({ limitUnits }) => limitUnits)];
    const highestUnits = Math.max(...limits.map((units) => units ?? Infinity));
    return limitOfAtLeast(await terms.limit(), Math.min(highestUnits, usedUnits + freeUnits));
  };
  return { ...terms, limit };
}
