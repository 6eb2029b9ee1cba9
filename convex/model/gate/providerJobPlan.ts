import { termsStartMs } from "../../../lib/rules/gate/lease";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import type { Doc } from "../../_generated/dataModel";
import { findLimit } from "../../lib/lookups";
import { jobTermsOn } from "../pricing/jobTerms";
import { lastKnownUnits, limitOfAtLeast } from "../pricing/limits";
import type { Terms } from "../pricing/terms";
import { heldUsageOf } from "./jobHolds";
import type { GateState } from "./state";

/**
 * Returns the terms for settling a job of an external provider's customer. There, a plan change starts another billing
 * agreement, and the date of the usage decides which agreement bills it.
 */
export async function termsAtProvider(state: GateState, job: Doc<"jobs">, units: number): Promise<Terms> {
  const { ctx, account, nowMs } = state;
  const latest = await jobTermsOn(state, job);
  const agreements = await state.agreements();
  const [firstId, currentId] = [termsStartMs(job), nowMs].map((atMs) => agreementAt(agreements, atMs));
  if (firstId === null || firstId === currentId) return latest;

  const held = await heldUsageOf(state, job, units);
  const freeUnits = (job.isUnpriced ? held.firstUnits : 0) + held.laterFreeUnits;
  // Under a lower limit, a grant would pay for units that were free when they were held.
  const { usedUnits } = await state.budget(job.feature, job.cycle);
  const limit = limitOfAtLeast(await latest.limit(), usedUnits + freeUnits);
  const terms = { ...latest, limit: () => Promise.resolve(limit) };
  const [priced, current] = [held.pricedBy ?? (job.isUnpriced ? null : firstId), currentId].map((id) =>
    agreements.find(({ agreementId }) => agreementId === id),
  );
  // A billing event can announce the new plan before its prices have been read.
  const row = await findLimit(ctx, account._id, job.feature);
  const isPricedNow = current !== undefined && (row?.planKey === current.planKey ? row?.isPriced : undefined);
  // Without a limit, even a plan that has no price spends grants first.
  if (priced === undefined && isPricedNow === false && lastKnownUnits(limit) !== null) return terms;
  // Included units reach no meter, so no agreement bills them.
  const kept = { freeUnits, includedUnits: 0 };
  if (priced === undefined || priced === current || isPricedNow) return { ...terms, kept };

  const laterStartsMs = agreements.flatMap(({ fromMs }) => (fromMs > priced.fromMs ? fromMs : []));
  const atMs = Math.min(priced.untilMs ?? nowMs, ...laterStartsMs) - 1;
  return { ...terms, atMs, kept, isPriced: () => Promise.resolve(true) };
}
