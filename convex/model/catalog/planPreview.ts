import { type Infer, v } from "convex/values";
import { cycleAt, periodOf } from "../../../lib/rules/billing/cycle";
import { fromScaled, roundAmount, toScaled } from "../../../lib/rules/billing/money";
import { asSeatTerms } from "../../../lib/rules/pricing/add-ons";
import { feeFor, isYearly } from "../../../lib/rules/pricing/fees";
import type { PlanTerms } from "../../../lib/rules/pricing/fields";
import { isSameValue } from "../../../lib/shared/same-value";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { isFeeCollectedByStripe } from "../../lib/subscribers";
import { type CustomersRead, retainedPlanVersions, retainedPlanVersionOf } from "./pendingEdits";

export const planPreviewValidator = v.object({
  customers: v.number(),
  affectedCustomers: v.number(),
  hasMoreCustomers: v.boolean(),
  currency: v.union(v.string(), v.null()),
  maxAdditionalFee: v.string(),
});

interface PreviewedEdit {
  readonly before: Doc<"plans"> | null;
  readonly after: PlanTerms;
  readonly isDeferred: boolean;
  /** The time of the edit that a correction replaces. */
  readonly correctedFromMs?: number;
}

/**
 * Computes the maximum amount that a plan edit can add to one customer's fees for the open cycle. This is an upper
 * bound, because no customer's history is read. A customer that already owes a higher fee from earlier in the cycle
 * pays less.
 */
export async function previewEdit(
  ctx: Pick<QueryCtx, "db">,
  { before, after, isDeferred, correctedFromMs }: PreviewedEdit,
  { customers, hasMore: hasMoreCustomers }: CustomersRead,
  customersMax: number,
  nowMs: number,
): Promise<Infer<typeof planPreviewValidator>> {
  const { currency = null } = after;
  let most = 0n;
  let affectedCustomers = 0;
  if (
    before !== null &&
    !isDeferred &&
    // An edit of a yearly fee charges nothing until the renewal.
    (correctedFromMs !== undefined ||
      (!isYearly(after) && (!isSameValue(before.fee, after.fee) || before.currency !== after.currency)))
  ) {
    const versions = await retainedPlanVersions(ctx, before, nowMs);
    for (const [index, account] of customers.entries()) {
      // Skip Stripe subscribers, who keep paying the fee of their subscription.
      if (isFeeCollectedByStripe(account)) continue;
      const { seats = 1, isTrial } = account;
      const feeOf = (terms: PlanTerms): bigint =>
        toScaled(feeFor({ terms: before.isAddOn ? asSeatTerms(terms) : terms, seats, isTrial }));
      const retained = retainedPlanVersionOf(account, versions, nowMs)?.terms ?? before;
      // The customer may have taken an add-on after a deferred edit, so assume the cheaper version.
      const terms = before.isAddOn && feeOf(before) < feeOf(retained) ? before : retained;
      // If the currency changes, the new fee replaces the old fee for the whole cycle.
      const isRestated = terms.fee !== undefined && terms.currency !== currency;
      const { startMs, endMs } = periodOf(account, cycleAt(account, nowMs));
      // If some customers were not read, assume the worst case: a cycle that has just begun.
      const isWhole = isRestated || hasMoreCustomers || isYearly(after);
      const leftMs = endMs - (isWhole ? startMs : Math.max(startMs, correctedFromMs ?? nowMs));
      const added =
        ((feeOf(after) - (isRestated ? 0n : feeOf(terms))) * BigInt(leftMs)) / BigInt(endMs - startMs);
      if (added > most) most = added;
      if (added > 0n && index < customersMax) affectedCustomers += 1;
    }
  }
  const maxAdditionalFee = currency === null ? "0" : roundAmount(fromScaled(most), currency);
  return {
    customers: Math.min(customers.length, customersMax),
    affectedCustomers,
    hasMoreCustomers,
    currency,
    maxAdditionalFee,
  };
}
