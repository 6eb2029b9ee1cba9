import { priceKey } from "../../../../lib/rules/billing/prices";
import { type Amounts, sumByKey } from "../../../../lib/rules/dashboard/totals";
import { netLinesByPrice } from "../../../../lib/rules/ledger/unreported";
import { getOwnProperty } from "../../../../lib/shared/own-value";
import { INVOICES_FINAL_AFTER_MS } from "../../../../lib/providers/stripe/invoice-comparison";
import { isBelowMinimum } from "../../../../lib/providers/stripe/limits";
import type { Id } from "../../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../../_generated/server";
import { meteredFeatures } from "../../catalog/features";
import { reviewLateUsage } from "../../ledger/meterReviews";
import { findReportQueueRow, queueMeterReport } from "../../ledger/marks";
import { metersOfCycle } from "../../ledger/meterState";
import { unacceptedLineDifferences, unreportedLinesOf } from "../../ledger/unreported";
import { valueOfUnits } from "../../ledger/unitValue";
import { withdrawReview } from "../../reviews/findings";
import { subscriberChanges } from "../../pricing/history";
import type { AccountReader } from "../../pricing/reader";
import { findOutbox, findStripeMeter, type StripeMeter } from "./destination";
import { findInvoiceCheck, reopenInvoiceCheck, requestInvoiceRead } from "./invoiceQueue";
import { uncreditedRefundOf } from "./refundCredits";

/*
 * Handles usage that has not been sent to Stripe's meter, either because the subscription has no item for it yet or
 * because it was recorded after its cycle closed.
 */

const WAIVED = {
  actor: "reporter",
  note: "the cycle is short by less than Stripe's minimum payment",
} as const;

export async function stripeMetersOf(
  ctx: Pick<QueryCtx, "db">,
  accountId: Id<"accounts">,
  cycle: string,
): Promise<StripeMeter[]> {
  const meters: (StripeMeter | null)[] = [];
  for (const feature of await meteredFeatures(ctx))
    for (const meter of await metersOfCycle(ctx, accountId, feature, cycle))
      meters.push(await findStripeMeter(ctx, meter));
  return meters.filter((meter) => meter !== null);
}

/**
 * Whether to hold back a meter's usage because the subscription has no item that bills it. Stripe does not bill usage
 * dated before an item was added, so the usage is held until the item exists or the cycle ends.
 */
export async function isWaitingForItem(
  { ctx, stored: account, nowMs }: AccountReader,
  { to }: StripeMeter,
): Promise<boolean> {
  if (nowMs >= to.span.endMs || (account.stripeSubscription?.eventNames.includes(to.eventName) ?? true))
    return false;
  // Check the customer's other subscriptions too, because one of them may bill this meter.
  const reads = await ctx.db
    .query("stripeReads")
    .withIndex("by_subject", (q) => q.eq("subject", to.customerId))
    .unique();
  return !reads?.subscriptions?.some(({ eventNames }) => eventNames.includes(to.eventName));
}

/**
 * Whether Stripe would bill unsent usage at a different price than it was recorded at. That can happen when a pending
 * upgrade is about to add a subscription item.
 */
export async function wouldBeRepriced(
  reader: AccountReader,
  { meter, outbox }: StripeMeter,
): Promise<boolean> {
  if (!reader.stored.stripeSubscription?.isBeforeSwap) return false;
  const { prices, currency } = (await reader.plan()) ?? {};
  const rule = getOwnProperty(prices, meter.feature);
  if (rule === undefined || currency === undefined) return false;
  const lines = await unreportedLinesOf(reader, meter, outbox.acceptedUnits);
  return lines.some(({ units, price }) => units > 0 && priceKey(price) !== priceKey({ rule, currency }));
}

/**
 * Queues the usage that was not sent to Stripe because it had no subscription item. Call it when the meters that a
 * subscription bills have changed, or an upgrade is about to change them.
 */
export async function releaseWaitingUsage(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  cycle: string,
  nowMs: number,
): Promise<void> {
  for (const { meter } of await stripeMetersOf(ctx, accountId, cycle))
    if ((await findReportQueueRow(ctx, meter._id)) !== null) await queueMeterReport(ctx, meter._id, nowMs);
}

/**
 * Returns the money value of the difference between the ledger and the units that Stripe accepted, excluding any part
 * that was accepted in a review. Returns null if a price is unknown.
 */
export async function undecidedUsageValue(
  reader: AccountReader,
  { meter, outbox }: StripeMeter,
): Promise<Amounts | null> {
  return valueOfUnits(await unacceptedLineDifferences(reader, meter, outbox.acceptedUnits), true);
}

/**
 * Opens, updates or withdraws the review of a meter's difference from Stripe. Call it once nothing more can be sent for
 * the meter.
 */
export async function reviewUnsentUsage(reader: AccountReader<MutationCtx>, own: StripeMeter): Promise<void> {
  const { ctx, nowMs } = reader;
  const { accountId, cycle, _id: meterId } = own.meter;
  const differs = async ({ meter, outbox }: StripeMeter): Promise<boolean> =>
    netLinesByPrice(await unacceptedLineDifferences(reader, meter, outbox.acceptedUnits)).length > 0;
  // Handle all of the cycle's differing meters together, because it is their combined shortfall that is compared with
  // Stripe's minimum payment.
  const [meters, isDifferent] = [[own], await differs(own)];
  if (isDifferent)
    for (const other of await stripeMetersOf(ctx, accountId, cycle)) {
      const isSettled =
        other.outbox.pause === null && (await findReportQueueRow(ctx, other.meter._id)) === null;
      if (other.meter._id !== meterId && isSettled && (await differs(other))) meters.push(other);
    }
  const isWaived = isDifferent && (await isSmallShortfall(reader, meters));
  for (const stripe of meters) {
    const { meter } = stripe;
    const row = await findOutbox(ctx, meter._id);
    if (row !== null && isWaived !== (row.isWaived ?? false))
      await ctx.db.patch(row._id, { isWaived: isWaived || undefined });
    if (isWaived) await withdrawReview(ctx, "late_usage", meter._id, WAIVED, nowMs);
    else if (await leavesRefundToComparison(reader, stripe)) {
      await reopenInvoiceCheck(ctx, accountId, cycle, nowMs);
      await requestInvoiceRead(ctx, accountId, nowMs);
    } else await reviewMeterDifference(reader, stripe);
  }
}

/** Whether the comparison with the invoices will credit the meter's difference, or else open its review. */
async function leavesRefundToComparison(reader: AccountReader, stripe: StripeMeter): Promise<boolean> {
  const { accountId, cycle, cycleEndMs } = stripe.meter;
  return (
    (await uncreditedRefundOf(reader, stripe)) !== null &&
    (reader.nowMs < cycleEndMs + INVOICES_FINAL_AFTER_MS ||
      (await findInvoiceCheck(reader.ctx, accountId, cycle)) !== null)
  );
}

export async function reviewMeterDifference(
  reader: AccountReader<MutationCtx>,
  { meter, outbox }: StripeMeter,
): Promise<void> {
  const { refundKeys } = (await findOutbox(reader.ctx, meter._id)) ?? {};
  await reviewLateUsage(reader, meter, { sentUnits: outbox.acceptedUnits, maybeSentUnits: null, refundKeys });
}

/**
 * Whether the meters' shortfall is below Stripe's minimum payment, and so cannot be collected. An overcharge never
 * qualifies, however small.
 */
async function isSmallShortfall(reader: AccountReader, meters: readonly StripeMeter[]): Promise<boolean> {
  const amounts: (readonly [string, string])[] = [];
  for (const each of meters) {
    const changes = await subscriberChanges(reader, reader.cycleAt(each.meter.cycleStartMs));
    const worth = changes.some(({ subscriber }) => subscriber)
      ? await undecidedUsageValue(reader, each)
      : null;
    if (worth === null) return false;
    amounts.push(...Object.entries(worth));
  }
  return (
    amounts.every(([, amount]) => Number(amount) >= 0) &&
    Object.entries(sumByKey(amounts)).every(([currency, amount]) => isBelowMinimum(amount, currency))
  );
}
