import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { fromScaled, roundAmount, sum, toScaled } from "../../rules/billing/money.ts";
import { chargeFor } from "../../rules/billing/prices.ts";
import { feePeriodAt } from "../../rules/pricing/term.ts";
import { isBelowMinimum } from "./limits.ts";
import { chargesNothing } from "./phase.ts";
import type { PricedItem } from "./price-facts.ts";
import { itemsAt, type Subscription } from "./subscriptions.ts";

/* When a subscription is invoiced next, which fees that invoice has, and how much of it the customer pays. */

export const PAYMENT_LINE_KINDS = ["fee", "usage", "adjustment", "draft_invoice"] as const;
export const ESTIMATE_EXCLUSIONS = ["tax", "discounts", "future_usage", "late_usage"] as const;

const nullableString = v.union(v.string(), v.null());

export const paymentLineValidator = v.object({
  kind: literals(...PAYMENT_LINE_KINDS),
  description: v.string(),
  quantity: v.optional(v.number()),
  /** The end of the period that a fee pays for. */
  untilMs: v.optional(v.number()),
  amount: nullableString,
});
export type PaymentLine = Infer<typeof paymentLineValidator>;

const paymentAmountsValidator = v.object({
  total: nullableString,
  appliedBalance: nullableString,
  carriedForward: nullableString,
  amountDue: nullableString,
});
type PaymentAmounts = Infer<typeof paymentAmountsValidator>;

export const nextPaymentValidator = paymentAmountsValidator.extend({
  atMs: v.number(),
  currency: v.string(),
  lines: v.array(paymentLineValidator),
  isFinal: v.boolean(),
  excludes: v.array(literals(...ESTIMATE_EXCLUSIONS)),
});
export type NextPayment = Infer<typeof nextPaymentValidator>;

/**
 * Totals an invoice's lines and applies the customer's balance, in which a credit is negative. Stripe carries a
 * negative result, or one below its minimum payment, to a later invoice.
 */
export function paymentAmountsOf(
  lines: readonly Pick<PaymentLine, "amount">[],
  balance: string,
  currency: string,
): PaymentAmounts {
  const known = lines.flatMap(({ amount }) => amount ?? []);
  if (known.length < lines.length)
    return { total: null, appliedBalance: null, carriedForward: null, amountDue: null };
  const money = (scaled: bigint): string => roundAmount(fromScaled(scaled), currency);
  const total = toScaled(sum(known));
  const creditMax = total > 0n ? -total : 0n;
  const applied = toScaled(balance) < creditMax ? creditMax : toScaled(balance);
  const owed = total + applied;
  const carried = isBelowMinimum(money(owed), currency) ? owed : 0n;
  return {
    total: money(total),
    appliedBalance: money(applied),
    carriedForward: money(carried),
    amountDue: money(owed - carried),
  };
}

/** Returns a subscription's items with their prices. */
export type PriceItems = (items: Subscription["items"]) => PricedItem[];

/** One item's fee for the period that starts at an invoice. `untilMs` is absent for a daily or weekly price. */
export interface DueFee {
  readonly priceId: string;
  readonly quantity: number;
  readonly months: number;
  readonly untilMs?: number;
  readonly amount: string | null;
}

const isLicensed = ({ quantity }: PricedItem): boolean => quantity !== null;

/** When the first of these items' periods ends. A stored period that has ended is continued from the anchor. */
function periodEndOf(subscription: Subscription, items: readonly PricedItem[], nowMs: number): number {
  const { anchorMs, periodEndMs } = subscription;
  const ends = items.flatMap(({ months }) => (months > 0 ? feePeriodAt(anchorMs, months, nowMs).endMs : []));
  const isStored = periodEndMs > nowMs && (chargesNothing(subscription) || ends.length < items.length);
  return isStored || ends.length === 0 ? periodEndMs : Math.min(...ends);
}

/** When Stripe makes the subscription's next invoice: at the end of a period, or at its cancellation. */
export function nextInvoiceAtMs(subscription: Subscription, priced: PriceItems, nowMs: number): number {
  const endMs = periodEndOf(subscription, priced(itemsAt(subscription, nowMs)), nowMs);
  return Math.min(endMs, subscription.cancelAtMs ?? Infinity);
}

/** When the subscription's fee is charged next, or null if the subscription has no fee or ends first. */
export function nextFeeAtMs(subscription: Subscription, priced: PriceItems, nowMs: number): number | null {
  const fees = priced(itemsAt(subscription, nowMs)).filter(isLicensed);
  const endMs = periodEndOf(subscription, fees, nowMs);
  return fees.length > 0 && endMs < (subscription.cancelAtMs ?? Infinity) ? endMs : null;
}

/** The fees on the invoice that Stripe makes at `atMs`, after any scheduled change. */
export function feesDueAt(subscription: Subscription, priced: PriceItems, atMs: number): DueFee[] {
  const { anchorMs, cancelAtMs, currency, next } = subscription;
  if (atMs >= (cancelAtMs ?? Infinity)) return [];
  const intervalsBefore = priced(itemsAt(subscription, atMs - 1))
    .filter(isLicensed)
    .map(({ months }) => months);
  return priced(itemsAt(subscription, atMs)).flatMap(({ priceId, quantity, months, rule, ...price }) => {
    if (quantity === null) return [];
    // A scheduled change of the fee's interval starts a whole new period.
    const isRestarted = next?.atMs === atMs && !intervalsBefore.includes(months);
    const period = months > 0 ? feePeriodAt(isRestarted ? atMs : anchorMs, months, atMs) : undefined;
    if (period !== undefined && period.startMs !== atMs) return [];
    const units = { beforeUnits: 0, units: quantity, afterUnits: 0 };
    const isKnown = rule !== null && price.currency === currency;
    const amount = isKnown ? roundAmount(chargeFor(rule, units).amount, price.currency) : null;
    return { priceId, quantity, months, untilMs: period?.endMs, amount };
  });
}
