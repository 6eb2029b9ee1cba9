import { type RefundStep } from "../../../lib/providers/stripe/refund-credit";
import { newDeltaDeadlineMs } from "../../../lib/providers/stripe/span";
import type { MutationCtx } from "../../_generated/server";
import type { AccountReader } from "../pricing/reader";
import { isItemPending, OPEN_ITEMS_MAX, recentItems, itemsOfCycle } from "../providers/stripe/invoiceItems";
import { requestInvoiceRead, findInvoiceCheck } from "../providers/stripe/invoiceQueue";
import { uncreditedRefundOf, type Refund } from "../providers/stripe/refundCredits";
import { reviewMeterDifference, stripeMetersOf } from "../providers/stripe/unsentUsage";
import { acceptInvoicedDifference, requestCorrection } from "./corrections";
import type { CycleEvidence } from "./evidence";

/*
 * Credits refunded usage that Stripe has received. Later usage offsets a refund until the meter closes, so only what is
 * left then is credited. The renewal is still a draft at that time, and takes the credit itself.
 */

/** Returns the refunds of a cycle that the next invoice will credit. */
export async function comingCreditsOf(
  reader: AccountReader,
  cycle: string,
  currency: string,
): Promise<Refund[]> {
  const credits: Refund[] = [];
  for (const stripe of await stripeMetersOf(reader.ctx, reader.stored._id, cycle)) {
    const refund = await uncreditedRefundOf(reader, stripe);
    if (refund?.currency === currency && refund.obstacle === undefined) credits.push(refund);
  }
  return credits;
}

export async function findUncreditedRefund(
  reader: AccountReader,
  { meters }: CycleEvidence,
): Promise<Refund | null> {
  for (const stripe of meters) {
    if (reader.nowMs < newDeltaDeadlineMs(stripe.to.span) || stripe.outbox.pending !== null) continue;
    const refund = await uncreditedRefundOf(reader, stripe);
    if (refund !== null) return refund;
  }
  return null;
}

/** Credits the refund or opens its review, and asks for another comparison. */
export async function settleRefund(
  reader: AccountReader<MutationCtx>,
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
    const earlier = (await itemsOfCycle(ctx, account._id, cycle)).filter(
      ({ source }) => source === "correction",
    );
    const key = `refund-${_id}-${earlier.length + 1}`;
    if (step.kind === "credit") await requestCorrection(reader, { key, cycle, amount, currency }, step.draft);
  }
  await requestInvoiceRead(ctx, account._id, nowMs);
}

/** Credits the open cycle's refunds before its subscription ends, because no later usage can offset them. */
export async function creditRefundsNow(
  reader: AccountReader<MutationCtx>,
  currency: string,
): Promise<boolean> {
  const { ctx, stored: account, cycle } = reader;
  const credits = await comingCreditsOf(reader, cycle.name, currency);
  if (credits.length > 0 && (await findInvoiceCheck(ctx, account._id, cycle.name)) === null) {
    const unknown = { expectedAmount: null, invoicedAmount: null, creditedAmount: null, checkedAtMs: null };
    const invoicing = { ...unknown, status: "pending" } as const;
    await ctx.db.insert("invoiceChecks", {
      accountId: account._id,
      cycle: cycle.name,
      invoicing,
      difference: "0",
    });
  }
  for (const refund of credits) await settleRefund(reader, refund, { kind: "credit" });
  return credits.length > 0;
}
