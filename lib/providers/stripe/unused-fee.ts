import type { Stripe } from "stripe";
import { SECOND_MS, DAY_MS } from "../../shared/durations.ts";
import { discountedAmountOf, invoicesOfPeriod } from "./fee-correction.ts";
import { amountOf, readAll } from "./invoice-reads.ts";
import { priceIntervalMonths } from "./price-reads.ts";
import { readInvoiceReturns } from "./payment-reads.ts";
import { type FetchedCustomer, isLive } from "./subscriptions.ts";

const YEAR_MS_MAX = 366 * DAY_MS;

/**
 * Reads what a subscriber has paid in fees for the time after `fromMs` and has not got back, after discounts. Whatever
 * was returned of a fee's invoice is deducted in full, because a refund does not say which part it is for.
 */
export async function readUnusedFee(
  stripe: Stripe,
  { id, items, currency, trial_end: trialEnd }: Stripe.Subscription,
  fromMs: number,
): Promise<string> {
  const fees = items.data.filter(({ quantity }) => quantity !== undefined);
  if (fees.length === 0) return amountOf(0, currency);
  const from = fromMs / SECOND_MS;
  // Free time starts a period of its own, within the one that was paid for.
  const paidFromMs = (trialEnd ?? 0) > from ? fromMs - YEAR_MS_MAX : Infinity;
  const start = Math.min(Math.floor(paidFromMs / SECOND_MS), ...fees.map((fee) => fee.current_period_start));
  let unusedMinor = 0;
  for await (const { invoice, lines } of invoicesOfPeriod(stripe, id, { current_period_start: start })) {
    const running = lines.filter(
      ({ parent, period }) =>
        period.end > from &&
        fees.some((fee) => fee.id === parent?.subscription_item_details?.subscription_item),
    );
    if (invoice.status !== "paid" || running.length === 0) continue;
    for (const line of running) {
      const { start: lineStart, end } = line.period;
      unusedMinor += (discountedAmountOf(line) * (end - Math.max(from, lineStart))) / (end - lineStart);
    }
    unusedMinor -= await readReturnedMinor(stripe, invoice);
  }
  return amountOf(Math.max(0, Math.round(unusedMinor)), currency);
}

/** Sums an invoice's refunds, disputes and credit notes. A credit note that was paid out as a refund counts once. */
async function readReturnedMinor(stripe: Stripe, invoice: Stripe.Invoice): Promise<number> {
  const credited = invoice.pre_payment_credit_notes_amount + invoice.post_payment_credit_notes_amount;
  const notes =
    credited > 0 ? await readAll((page) => stripe.creditNotes.list({ invoice: invoice.id, ...page })) : [];
  const paidOut = notes
    .flatMap(({ refunds }) => refunds)
    .reduce((sum, { amount_refunded: amount }) => sum + amount, 0);
  const { returnedMinor } = await readInvoiceReturns(stripe, invoice.id);
  return credited + Math.max(0, returnedMinor - paidOut);
}

/** Reads the unused fees of yearly subscriptions that ended within their year. */
export async function readUnusedYears(
  stripe: Stripe,
  { subscriptions }: FetchedCustomer,
  originals: readonly Stripe.Subscription[],
  nowMs: number,
): Promise<FetchedCustomer["unusedYears"]> {
  const unused: Record<string, string> = {};
  for (const original of originals) {
    const { id, items, ended_at: endedAt, cancel_at: cancelAt } = original;
    const hasYear = items.data.some(
      ({ price, current_period_end: end }) => priceIntervalMonths(price) === 12 && end * SECOND_MS > nowMs,
    );
    if (hasYear && !subscriptions.some((each) => each.id === id && isLive(each, nowMs)))
      unused[id] = await readUnusedFee(
        stripe,
        original,
        Math.min(nowMs, (endedAt ?? cancelAt ?? Infinity) * SECOND_MS),
      );
  }
  return unused;
}
