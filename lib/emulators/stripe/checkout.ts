import { must } from "../../shared/assert.ts";
import type { Account } from "./account.ts";
import {
  addPayment,
  collectInvoice,
  createPaymentIntent,
  draftInvoice,
  finalizeDraftInvoice,
  INTENT_STATUSES,
  withTax,
} from "./invoices.ts";
import { validateItemPrices } from "./items.ts";
import { oneOffLine } from "./lines.ts";
import type { Session } from "./objects.ts";
import type { SessionParams } from "./params.ts";
import { SECONDS_PER_DAY } from "./periods.ts";
import {
  isMetered,
  productNameOf,
  PAYMENT_CENTS_MIN,
  percentOf,
  priceUnits,
  sumOfAmounts,
} from "./prices.ts";
import { couponOf, redeem, requireRedeemable } from "./promotion-codes.ts";
import { createSubscription } from "./subscriptions.ts";
import { Refusal } from "./wire.ts";

/** Returns the items that a Checkout Session sells, each with the amount that is due immediately. */
export function sessionItemsOf(
  account: Account,
  params: SessionParams,
): { description: string; amount: number; currency: string }[] {
  const { line_items: items, subscription_data: data } = params;
  if (params.mode === "payment")
    return items.map(({ price_data: price, quantity }) => {
      if (!price || !quantity)
        throw new Refusal("In payment mode, a line item needs price_data and quantity");
      return {
        description: price.product_data.name,
        amount: price.unit_amount * quantity,
        currency: price.currency,
      };
    });
  return validateItemPrices(account, items, false).map((price, index) => {
    const { id, currency, unit_amount_decimal: each } = price;
    if (!price.active) throw new Refusal(`The price ${id} is not active`);
    if (isMetered(price))
      return { description: `${productNameOf(price)}, billed by usage`, amount: 0, currency };
    const quantity = items[index]?.quantity;
    if (!quantity) throw new Refusal(`The price ${id} needs a quantity`);
    if (!account.readings.checkoutAcceptsFractionalFee && !Number.isInteger(Number(each)))
      throw new Refusal(`The price ${id} has a fraction of a minor unit`);
    return {
      description: `${quantity} × ${productNameOf(price)}`,
      amount: data?.trial_period_days ? 0 : sumOfAmounts(priceUnits(price, quantity)),
      currency,
    };
  });
}

export function createSession(account: Account, params: SessionParams): Session {
  const { customer, customer_update: update, mode } = params;
  const sessionItems = sessionItemsOf(account, params);
  const amount = sumOfAmounts(sessionItems);
  if (sessionItems[0] === undefined) throw new Refusal("A session needs line_items");
  // As in a new Stripe account, Managed Payments is on by default. It requires tax codes, which the emulator's products
  // lack.
  if (params.managed_payments?.enabled !== false)
    throw new Refusal(
      "Managed Payments needs an eligible tax code on every product: set one, or set managed_payments[enabled] to false",
    );
  if (amount > 0 && amount < PAYMENT_CENTS_MIN)
    throw new Refusal("The session's total must be at least $0.50 or its equivalent", "amount_too_small");
  if (params.automatic_tax?.enabled && update?.address !== "auto")
    throw new Refusal(
      "Automatic tax needs an address: set customer_update[address] to auto",
      "customer_tax_location_invalid",
    );
  if (params.tax_id_collection?.enabled && update?.name !== "auto")
    throw new Refusal("Tax ID collection needs customer_update[name] set to auto");
  if (params.discounts && params.allow_promotion_codes !== undefined)
    throw new Refusal("You may only specify one of these parameters: allow_promotion_codes, discounts.");
  const code = params.discounts && requireRedeemable(account, params.discounts[0].promotion_code, customer);
  const percentOff = code ? couponOf(account, code).percentOff : 0;
  const misplaced = mode === "payment" ? "subscription_data" : "invoice_creation";
  if (params[misplaced]) throw new Refusal(`${misplaced} cannot be used in ${mode} mode`);
  const { currency } = sessionItems[0];
  const open = account.sessions.filter((each) => each.customer === customer && each.status === "open");
  if (open.some((each) => each.mode === "subscription" && each.currency !== currency))
    throw new Refusal("You cannot combine currencies on a single customer");
  const id = account.id(account.isLive ? "cs_live" : "cs");
  const session: Session = {
    id,
    object: "checkout.session",
    amount_subtotal: amount,
    amount_total: withTax(account, params, amount - percentOf(amount, percentOff)),
    cancel_url: params.cancel_url ?? null,
    created: account.now(),
    currency,
    customer,
    expires_at: account.now() + SECONDS_PER_DAY,
    invoice: null,
    metadata: params.metadata ?? {},
    mode,
    payment_intent: null,
    payment_status: "unpaid",
    status: "open",
    subscription: null,
    success_url: params.success_url,
    url: account.pageUrl("checkout", id),
  };
  account.sessions.push(session);
  account.sessionParams.set(id, params);
  return session;
}

export function requireOpenSession({ id, status }: Session): void {
  if (status !== "open") throw new Refusal(`The Checkout Session ${id} is ${status}`);
}

export function completeSession(
  account: Account,
  session: Session,
  method: "card" | "debit",
  enteredPercentOff = 0,
): void {
  const { id, customer, currency, amount_subtotal: subtotal } = session;
  const params = must(account.sessionParams.get(id), `${id} has no parameters`);
  const { subscription_data: data, automatic_tax: tax } = params;
  requireOpenSession(session);
  account.requireCustomer(customer);
  if (enteredPercentOff > 0 && !params.allow_promotion_codes)
    throw new Refusal(`${id} does not allow promotion codes`);
  if (method !== "card" && params.allowed_payment_method_types) throw new Refusal(`${id} accepts only cards`);
  const coupon = params.discounts && redeem(account, params.discounts[0].promotion_code, customer);
  const percentOff = coupon?.percentOff ?? enteredPercentOff;
  if (params.customer_update?.address === "auto") account.addressed.add(customer);
  const discounts = percentOff > 0 ? [account.addDiscount(percentOff, coupon?.months)] : [];
  const discounted = subtotal - percentOf(subtotal, percentOff);
  const total = withTax(account, params, discounted);
  const outcome = method === "card" ? "paid" : "processing";
  if (session.mode === "subscription") {
    session.subscription = createSubscription(account, customer, params.line_items, {
      automaticTax: tax?.enabled,
      billingMode: data?.billing_mode?.type,
      discounts,
      metadata: data?.metadata,
      outcome,
      trialDays: data?.trial_period_days,
    });
    session.invoice = session.subscription.latest_invoice;
  } else if (total > 0)
    session.payment_intent = {
      ...createPaymentIntent(account, session, total),
      status: INTENT_STATUSES[outcome],
    };
  if (params.payment_intent_data && session.payment_intent)
    account.cards.set((session.payment_intent.payment_method = account.id("pm")), customer);
  if (params.invoice_creation?.enabled) {
    const lines = sessionItemsOf(account, params).map((each) => oneOffLine(account, each));
    session.invoice = draftInvoice(
      account,
      { customer, currency, discounts, automatic_tax: tax },
      "manual",
      lines,
    );
    if (session.payment_intent) addPayment(account, session.invoice, session.payment_intent);
    // Checkout has already charged the full total, so do not apply the customer's balance to this invoice. Set the
    // balance aside while finalizing, and keep it for a later invoice.
    const balance = account.balances.get(customer) ?? 0;
    account.balances.delete(customer);
    finalizeDraftInvoice(account, session.invoice, outcome);
    account.addToBalance(customer, balance);
  }
  session.status = "complete";
  session.amount_total = total;
  session.total_details = { amount_tax: total - discounted };
  if (total === 0) session.payment_status = "no_payment_required";
  else if (method === "card") session.payment_status = "paid";
  account.emit("checkout.session.completed", session);
}

export function finishAsyncPayment(account: Account, session: Session, isPaid: boolean): void {
  const outcome = isPaid ? "paid" : "declined";
  if (isPaid) session.payment_status = "paid";
  if (session.payment_intent) session.payment_intent.status = INTENT_STATUSES[outcome];
  if (session.invoice) collectInvoice(account, session.invoice, outcome);
  account.emit(`checkout.session.async_payment_${isPaid ? "succeeded" : "failed"}`, session);
}
