import { type RefundStep } from "../../../lib/providers/stripe/refund-credit";
import { newDeltaDeadlineMs } from "../../../lib/providers/stripe/span";
import type { MutationCtx } from "../../_generated/server";
import { hasStripeSubscription } from "../../lib/subscribers";
import type { AccountReader } from "../pricing/reader";
import { isItemPending, OPEN_ITEMS_MAX, recentItems } from "../providers/stripe/invoiceItems";
import { requestInvoiceRead } from "../providers/stripe/invoiceQueue";
import { uncreditedRefundOf, type Refund } from "../providers/stripe/refundCredits";
import { reviewMeterDifference, stripeMetersOf } from "../providers/stripe/unsentUsage";
import { acceptInvoicedDifference, requestCorrection } from "./corrections";
import type { CycleEvidence } from "./evidence";

/*
 * Credits refunded usage that Stripe has received. Later usage offsets a refund until the meter closes, so only what is
 * left then is credited. The renewal is still a draft at that time, and takes the credit itself. So does the last
 * invoice of a subscription that ends within its cycle.
 */

/** Returns the refunds of a cycle that the next invoice will credit. */
export async function comingCreditsOf(reader: AccountReader, cycle: string): Promise<Refund[]> {
  const credits: Refund[] = [];
  for (const stripe of await stripeMetersOf(reader.ctx, reader.stored._id, cycle)) {
    const refund = await uncreditedRefundOf(reader, stripe);
    if (refund !== null && refund.obstacle === undefined) credits.push(refund);
  }
  return credits;
}

export async function findUncreditedRefund(
  reader: AccountReader,
  { meters }: CycleEvidence,
): Promise<Refund | null> {
  for (const stripe of meters) {
    const { span } = stripe.to;
    const isCutShort = !hasStripeSubscription(reader.stored) && span.endMs < span.cycleEndMs;
    if ((reader.nowMs < newDeltaDeadlineMs(span) && !isCutShort) || stripe.outbox.pending !== null) continue;
    const refund = await uncreditedRefundOf(reader, stripe);
    if (refund !== null) return refund;
  }
  return null;
}

/** Credits the refund or opens its review, and asks for another comparison. */
export async function settleRefund(
  reader: AccountReader<MutationCtx>,
  { corrections }: CycleEvidence,
  refund: Refund,
  step: RefundStep,
): Promise<void> {
  const { ctx, stored: account, nowMs } = reader;
  const { stripe, amount, currency } = refund;
  const isFull = (await recentItems(ctx, account._id)).filter(isItemPending).length >= OPEN_ITEMS_MAX;
  if (step.kind === "review" || (step.kind === "credit" && isFull))
    await reviewMeterDifference(reader, stripe);
  else {
    await acceptInvoicedDifference(reader, stripe);
    const { _id, cycle } = stripe.meter;
    const key = `refund-${_id}-${corrections.length + 1}`;
    if (step.kind === "credit") await requestCorrection(reader, { key, cycle, amount, currency }, step.draft);
  }
  await requestInvoiceRead(ctx, account._id, nowMs);
}
