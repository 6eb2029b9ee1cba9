import { roundAmount } from "../../../lib/rules/billing/money";
import { decideRefundCredit } from "../../../lib/providers/stripe/refund-credit";
import type { InvoiceComparisonInput } from "../../../lib/providers/stripe/invoice-comparison";
import { newDeltaDeadlineMs } from "../../../lib/providers/stripe/span";
import type { MutationCtx } from "../../_generated/server";
import { hasStripeSubscription } from "../../lib/subscribers";
import type { AccountReader } from "../pricing/reader";
import type { StripeMeter } from "../providers/stripe/destination";
import { isItemPending, OPEN_ITEMS_MAX, recentItems } from "../providers/stripe/invoiceItems";
import { requestInvoiceRead } from "../providers/stripe/invoiceQueue";
import { uncreditedRefundOf } from "../providers/stripe/refundCredits";
import { reviewMeterDifference } from "../providers/stripe/unsentUsage";
import { acceptInvoicedDifference, requestCorrection } from "./corrections";
import type { CycleEvidence } from "./evidence";

/*
 * Credits refunded usage that Stripe has received. Later usage offsets a refund until the meter closes, so only what is
 * left then is credited. The renewal is still a draft at that time, and takes the credit itself.
 */

export interface Refund {
  readonly stripe: StripeMeter;
  readonly amount: string;
  readonly currency: string;
}

export async function findUncreditedRefund(
  reader: AccountReader,
  { meters }: CycleEvidence,
): Promise<Refund | null> {
  for (const stripe of meters) {
    if (reader.nowMs < newDeltaDeadlineMs(stripe.to.span) || stripe.outbox.pending !== null) continue;
    const worth = await uncreditedRefundOf(reader, stripe);
    if (worth !== null) return { ...worth, stripe, amount: roundAmount(worth.amount, worth.currency) };
  }
  return null;
}

/** Credits the refund or opens its review, and asks for another comparison. Returns false if it has to wait. */
export async function settleRefund(
  reader: AccountReader<MutationCtx>,
  { corrections, evidence }: CycleEvidence & { evidence: InvoiceComparisonInput },
  { stripe, amount, currency }: Refund,
): Promise<boolean> {
  const { ctx, stored: account, nowMs } = reader;
  const step = decideRefundCredit(evidence, { amount, currency }, hasStripeSubscription(account), nowMs);
  if (step.kind === "wait") return false;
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
  return true;
}
