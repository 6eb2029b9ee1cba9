import { invoicesOfCycle } from "../../../../lib/providers/stripe/invoice-comparison";
import { type RefundObstacle } from "../../../../lib/providers/stripe/refund-credit";
import { multiplyPrice, roundAmount } from "../../../../lib/rules/billing/money";
import { netLinesByPrice } from "../../../../lib/rules/ledger/unreported";
import { isReversal } from "../../../../lib/rules/statements/adjustments";
import { findStripeReadState } from "../../../lib/lookups";
import { valueOfUnits } from "../../ledger/unitValue";
import { unacceptedLineDifferences } from "../../ledger/unreported";
import { subscriberChanges } from "../../pricing/history";
import type { AccountReader } from "../../pricing/reader";
import { invoicesSince } from "../../records/openInvoices";
import { newestReview } from "../../reviews/reads";
import { findOutbox, type StripeMeter } from "./destination";
import { type InvoiceItem, recentItems } from "./invoiceItems";

/** Whether refunds from this meter are credited without a review, if the invoices allow it. */
export async function creditsRefunds(
  reader: AccountReader,
  { meter, outbox, to }: StripeMeter,
): Promise<boolean> {
  const { subscribedSinceMs, stripeTestUntilMs = 0 } = reader.stored;
  // After a restore, Stripe can also be ahead because the ledger has lost usage, which the customer still owes.
  if (outbox.pause !== null || to.span.startMs < Math.max(to.restoredAtMs, stripeTestUntilMs)) return false;
  const changes = await subscriberChanges(reader, reader.cycleAt(meter.cycleStartMs));
  return (
    subscribedSinceMs !== undefined &&
    changes.some(({ subscriber }) => subscriber) &&
    (await newestReview(reader.ctx, "late_usage", meter._id, "open")) === null
  );
}

/**
 * Returns the negative value of the refunded usage that a subscriber's meter has at Stripe, and that nothing has offset
 * or credited. Returns null if there is none, or if the meter's difference is for an operator to decide.
 */
export async function uncreditedRefundOf(reader: AccountReader, stripe: StripeMeter): Promise<Refund | null> {
  const { meter, outbox } = stripe;
  if ((await findOutbox(reader.ctx, meter._id))?.refundKeys === undefined) return null;
  const lines = await unacceptedLineDifferences(reader, meter, outbox.acceptedUnits);
  if (netLinesByPrice(lines).some(({ units }) => units > 0)) return null;
  const [worth, other] = Object.entries(valueOfUnits(lines, true) ?? {});
  if (worth === undefined || other !== undefined || Number(worth[1]) >= 0) return null;
  if (!(await creditsRefunds(reader, stripe))) return null;
  const [currency, amount] = worth;
  return {
    stripe,
    currency,
    amount: roundAmount(amount, currency),
    obstacle: await refundObstacleOf(reader, stripe),
  };
}

/**
 * Returns what keeps the refunds from this meter from being credited, if anything. The refund's warning, the next
 * payment and the credit itself all follow it.
 */
export async function refundObstacleOf(
  reader: AccountReader,
  { meter, to }: StripeMeter,
): Promise<RefundObstacle | undefined> {
  const { ctx, stored, nowMs } = reader;
  const cycle = reader.cycleAt(meter.cycleStartMs);
  const all = await invoicesSince(ctx, stored._id, cycle.startMs);
  const invoices = all.filter((each) => invoicesOfCycle({ cycle, invoices: [each] }).length > 0);
  const adjustments = (await recentItems(ctx, stored._id)).filter(
    (item) => item.source === "adjustment" && item.status !== "failed" && item.cycle >= cycle.name,
  );
  const isCredit = ({ amount, currency }: InvoiceItem): boolean =>
    Number(amount) < 0 && isReversal(adjustments, { amount: multiplyPrice(amount, -1), currency });
  if (
    adjustments.some(isCredit) ||
    invoices.some(({ isReturned, credited }) => isReturned || Number(credited) > 0)
  )
    return "returned";
  const subscriptions =
    nowMs < cycle.endMs ? (await findStripeReadState(ctx, to.customerId))?.subscriptions : [];
  if ([...invoices, ...(subscriptions ?? [])].some(({ isDiscounted }) => isDiscounted)) return "discounted";
  if ((await subscriberChanges(reader, cycle)).some(({ subscriber }) => subscriber?.isOffCycle))
    return "uncomparable";
  const unpaid = invoices.filter(({ status }) => status !== "paid" && status !== "draft");
  if (unpaid.some(({ status, isSettled }) => isSettled || status !== "open")) return "written_off";
  return unpaid.length > 0 ? "unpaid" : undefined;
}

export interface Refund {
  readonly stripe: StripeMeter;
  readonly amount: string;
  readonly currency: string;
  readonly obstacle?: RefundObstacle;
}
