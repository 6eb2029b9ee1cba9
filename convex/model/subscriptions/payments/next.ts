import { type Infer, v } from "convex/values";
import { chargesNothing } from "../../../../lib/providers/stripe/phase";
import type { Cycle } from "../../../../lib/rules/billing/cycle";
import { roundAmount, toScaled } from "../../../../lib/rules/billing/money";
import { invoiceTotal } from "../../../../lib/rules/statements/statement";
import { MINUTE_MS } from "../../../../lib/shared/durations";
import { isSameValue } from "../../../../lib/shared/same-value";
import { roundingOfLines } from "../../../../lib/providers/stripe/amounts";
import type { Balance } from "../../../../lib/providers/stripe/invoices";
import {
  feesDueAt,
  nextFeeAtMs,
  nextInvoiceAtMs,
  type NextPayment,
  paymentAmountsOf,
  type PaymentLine,
  type PriceItems,
} from "../../../../lib/providers/stripe/next-payment";
import type { PriceFacts } from "../../../../lib/providers/stripe/price-facts";
import { itemsAt, type Subscription } from "../../../../lib/providers/stripe/subscriptions";
import { listPlansAndAddOns } from "../../catalog/plans";
import type { GateState } from "../../gate/state";
import { comingCreditsOf } from "../../invoices/refunds";
import { currentSubscriberPrices, subscriberChanges } from "../../pricing/history";
import { invoicesWithStatus } from "../../records/openInvoices";
import { type InvoiceItem, isItemPending, recentItems } from "../../providers/stripe/invoiceItems";
import { stripeMetersOf } from "../../providers/stripe/unsentUsage";
import { findStripePrice } from "../../stripe/prices";
import { unbilledUsageOf } from "../changes/quotes";
import { findStripeReadState } from "../../../lib/lookups";

/** Estimates a subscriber's next invoice from the stored subscription, without calling Stripe. */

export const renewalValidator = v.object({
  atMs: v.number(),
  currency: v.string(),
  amount: v.union(v.string(), v.null()),
});
type Renewal = Infer<typeof renewalValidator>;

interface PricedSubscription {
  readonly subscription: Subscription;
  readonly currency: string;
  readonly priced: PriceItems;
}

export async function readUpcoming(
  state: GateState,
  balance: Balance | undefined,
): Promise<{ nextPayment: NextPayment | null; renewal: Renewal | null }> {
  const found = await findPricedSubscription(state);
  const invoice =
    (await draftOf(state, found?.subscription)) ?? (found && (await estimateInvoice(state, found)));
  const carried = balance !== undefined && balance.currency === invoice?.currency ? balance.amount : "0";
  const { collectionResumesAtMs: resumesAtMs = 0 } = found?.subscription ?? {};
  // While collection is paused, Stripe makes invoices but charges none of them.
  const ifCollected = <Payment extends { atMs: number }>(payment: Payment | null): Payment | null =>
    payment !== null && payment.atMs >= (resumesAtMs ?? Infinity) ? payment : null;
  return {
    nextPayment: ifCollected(
      invoice && { ...invoice, ...paymentAmountsOf(invoice.lines, carried, invoice.currency) },
    ),
    renewal: ifCollected(found && renewalOf(found, state.nowMs)),
  };
}

async function findPricedSubscription({ ctx, stored, nowMs }: GateState): Promise<PricedSubscription | null> {
  const { stripeCustomerId, stripeSubscription } = stored;
  if (stripeCustomerId === undefined) return null;
  const reads = await findStripeReadState(ctx, stripeCustomerId);
  // A subscription whose unpaid fee has ended the plan still gets invoices.
  const subscription = reads?.subscriptions?.find(({ id, isStillInvoiced }) =>
    stripeSubscription === undefined ? isStillInvoiced : id === stripeSubscription.id,
  );
  if (subscription?.currency === undefined || nowMs >= (subscription.cancelAtMs ?? Infinity)) return null;
  const { currency, items, next } = subscription;
  const prices = new Map<string, PriceFacts | null>();
  for (const { priceId } of [...items, ...(next?.items ?? [])])
    prices.set(priceId, await findStripePrice(ctx, priceId));
  // A price that has not been read yet has an unknown amount.
  const unread = { currency, eventName: null, months: 0, rule: null };
  const priced: PriceItems = (some) =>
    some.map((item) => ({ ...(prices.get(item.priceId) ?? unread), ...item }));
  return { subscription, currency, priced };
}

type UpcomingInvoice = Pick<NextPayment, "atMs" | "currency" | "lines" | "isFinal" | "excludes">;

/** Stripe keeps a renewal as a draft for at least an hour. Until it is final, it is the next payment. */
async function draftOf(
  state: GateState,
  subscription: Subscription | undefined,
): Promise<UpcomingInvoice | null> {
  const { ctx, stored } = state;
  const draft = (await invoicesWithStatus(ctx, stored._id, "draft")).find(
    (each) => each.finalizesAtMs !== undefined && each.stripeCustomerId === stored.stripeCustomerId,
  );
  if (draft?.finalizesAtMs === undefined) return null;
  const { finalizesAtMs: atMs, currency, total: amount } = draft;
  const line: PaymentLine = { kind: "draft_invoice", description: "Invoice being prepared", amount };
  const cycle = state.cycleAt(draft.createdAtMs - MINUTE_MS);
  const refunds = draft.isRenewal ? await refundLinesOf(state, cycle, currency) : [];
  const invoice = { atMs, currency, lines: [line, ...refunds], isFinal: subscription === undefined };
  if (!draft.isRenewal) return { ...invoice, excludes: [] };
  // Stripe adds the ended cycle's late usage when it finalizes the draft, but only to an item that is unchanged.
  const meters = await stripeMetersOf(ctx, stored._id, cycle.name);
  const isKnown =
    cycle.endMs <= draft.createdAtMs + MINUTE_MS &&
    meters.every(({ to }) => subscription?.eventNames.includes(to.eventName)) &&
    !(await isRepriced(state, cycle));
  const late = isKnown ? await unbilledUsageOf(state, currency, cycle) : null;
  if (late === null) return { ...invoice, excludes: meters.length > 0 ? ["late_usage"] : [] };
  // Stripe rounds each line, which can leave a minor unit.
  if (toScaled(late) <= roundingOfLines(draft.lines.length, currency)) return { ...invoice, excludes: [] };
  const lines: PaymentLine[] = [
    ...invoice.lines,
    { kind: "usage", description: "Usage recorded since", amount: late },
  ];
  return { ...invoice, lines, excludes: ["tax", "discounts"] };
}

/**
 * Whether the subscriber's usage prices changed during the cycle. Stripe bills usage at the price in force when it is
 * sent, so usage that is backdated across the change costs another amount than on the statement.
 */
async function isRepriced(state: GateState, cycle: Cycle): Promise<boolean> {
  const [first, ...later] = (await subscriberChanges(state, cycle))
    // Skip prices that only lasted until the read of a change at the renewal.
    .filter((_, index, all) => (all[index + 1]?.fromMs ?? Infinity) > cycle.startMs + MINUTE_MS)
    .flatMap(({ subscriber }) => subscriber ?? []);
  return later.some(({ prices }) => !isSameValue(prices, first?.prices));
}

/** An item fails when its customer's plan ends, but a subscription that is still invoiced takes it anyway. */
const isAwaited = (item: InvoiceItem): boolean =>
  isItemPending(item) || (item.failure === "subscription_ended" && item.itemId !== undefined);

async function estimateInvoice(state: GateState, found: PricedSubscription): Promise<UpcomingInvoice> {
  const { ctx, stored, nowMs } = state;
  const { subscription, currency, priced } = found;
  const atMs = nextInvoiceAtMs(subscription, priced, nowMs);
  const plans = await listPlansAndAddOns(ctx);
  const fees = feesDueAt(subscription, priced, atMs).map(({ priceId, quantity, untilMs, amount }) => {
    const plan = plans.find(({ stripePriceIds }) => stripePriceIds?.includes(priceId));
    const description =
      plan === undefined ? "Subscription" : `${plan.name} ${plan.isAddOn ? "add-on" : "plan"}`;
    return { kind: "fee" as const, description, quantity, untilMs, amount };
  });
  const usage = await usageLinesOf(state, found);
  const isFinal = atMs === subscription.cancelAtMs;
  // In free time, an ended cycle's credit waits for a renewal that has not come. A cancellation then makes no invoice.
  const freeCycles = isFinal ? [] : [state.cycleAt(state.cycle.startMs - 1), state.cycle];
  const refunds: PaymentLine[] = [];
  for (const cycle of chargesNothing(subscription) ? freeCycles : [state.cycle])
    refunds.push(...(await refundLinesOf(state, cycle, currency)));
  const adjustments = (await recentItems(ctx, stored._id))
    .filter((item) => isAwaited(item) && item.subscriptionId === subscription.id && !item.invoiceId)
    .toReversed()
    .map(({ description, amount }) => ({
      kind: "adjustment" as const,
      description,
      amount: roundAmount(amount, currency),
    }));
  const excludes: NextPayment["excludes"] = ["tax", "discounts"];
  if (usage.length > 0) excludes.push("future_usage");
  if (usage.length > 0 && (await isRepriced(state, state.cycle))) excludes.push("late_usage");
  return {
    atMs,
    currency,
    lines: [...fees, ...usage, ...refunds, ...adjustments],
    isFinal,
    excludes,
  };
}

/** One line for all usage, unless the subscription bills none. Usage is not billed during a trial, or after the plan has ended. */
async function usageLinesOf(
  state: GateState,
  { subscription, currency }: PricedSubscription,
): Promise<PaymentLine[]> {
  const isTrial = chargesNothing(subscription) && state.nowMs < subscription.periodEndMs;
  if (isTrial || itemsAt(subscription, state.nowMs).every(({ quantity }) => quantity !== null)) return [];
  const { stripeSubscription, endedSubscription } = state.stored;
  if (stripeSubscription === undefined && (endedSubscription?.atMs ?? 0) < state.cycle.startMs) return [];
  // The open cycle's usage says nothing about an invoice for another period.
  const isOffCycle = (await currentSubscriberPrices(state))?.isOffCycle;
  const amount = isOffCycle ? null : await unbilledUsageOf(state, currency);
  return [{ kind: "usage", description: "Usage so far", amount }];
}

async function refundLinesOf(state: GateState, cycle: Cycle, currency: string): Promise<PaymentLine[]> {
  const credits = (await comingCreditsOf(state, cycle.name)).filter((each) => each.currency === currency);
  return credits.map(({ amount }) => ({ kind: "adjustment", description: "Refunded usage", amount }));
}

function renewalOf({ subscription, currency, priced }: PricedSubscription, nowMs: number): Renewal | null {
  const atMs = nextFeeAtMs(subscription, priced, nowMs);
  if (atMs === null) return null;
  const fees = feesDueAt(subscription, priced, atMs).map(({ amount }) => ({ amount, currency }));
  return { atMs, currency, amount: invoiceTotal(fees).total };
}
