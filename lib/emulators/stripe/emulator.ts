import type { Stripe } from "stripe";
import { must } from "../../shared/assert.ts";
import { Account } from "./account.ts";
import { StripeApi } from "./api.ts";
import { completeSession, finishAsyncPayment } from "./checkout.ts";
import { createCreditNote, type Credit, disputePayment } from "./corrections.ts";
import {
  closeInvoice,
  collectInvoice,
  draftInvoice,
  finalizeDraftInvoice,
  paymentOf,
  markUncollectible,
} from "./invoices.ts";
import { addPendingItem, type OneOffLineFields, oneOffLine } from "./lines.ts";
import { createMeter, unitsOf } from "./meters.ts";
import type {
  CreditNote,
  Dispute,
  Event,
  Invoice,
  InvoiceItem,
  ItemChange,
  PaymentIntent,
  Price,
  Subscription,
} from "./objects.ts";
import type { PriceParams, UpdateParams } from "./params.ts";
import { createPrice } from "./prices.ts";
import { createPromotionCode, type PromotionCode, type PromotionCodeOptions } from "./promotion-codes.ts";
import { createSchedule, updateSchedule } from "./schedules.ts";
import {
  createSubscription,
  deleteCustomer,
  endSubscription,
  type SubscribeOptions,
  updateSubscription,
} from "./subscriptions.ts";
import { findOrThrow } from "./wire.ts";

/**
 * Emulates the parts of Stripe that Holdfast uses, based on Stripe's documentation and types. The methods of this class
 * act as the buyer, the bank or a Dashboard user. Amounts are in minor units. After moving the clock, call `runDueTasks`
 * before any other method.
 */
export class StripeEmulator extends StripeApi {
  /**
   * Switches between test and live mode, starting with an empty account. A request with a customer id from the old mode
   * then gets Stripe's error about using the wrong mode. With `isSeparateSandbox`, the id is simply unknown.
   */
  switchMode({ isSeparateSandbox = false } = {}): void {
    const otherCustomerIds = isSeparateSandbox ? [] : this.customers.map(({ id }) => id);
    const lists = Object.entries(new Account(this.nowMs)).filter(([, value]) => Array.isArray(value));
    Object.assign(this, Object.fromEntries(lists), {
      emitted: this.emitted,
      isLive: !this.isLive,
      otherCustomerIds,
    });
  }

  addMeter(eventName: string, fields?: Partial<Stripe.Billing.Meter>): Stripe.Billing.Meter {
    return createMeter(this, eventName, fields);
  }

  /** Returns a customer's total units across all meters, optionally within a time range. */
  total(customer: string, startMs = 0, endMs = Infinity): number {
    return unitsOf(
      this.events.filter(
        (event) => event.customer === customer && event.timestampMs >= startMs && event.timestampMs < endMs,
      ),
    );
  }

  /** Creates a price. It is monthly and licensed unless `recurring` says otherwise. */
  addPrice(params: PriceParams): Price {
    return createPrice(this, params);
  }

  deleteCustomer(id: string): void {
    deleteCustomer(this, id);
  }

  subscribe(customer: string, items: readonly ItemChange[], options?: SubscribeOptions): Subscription {
    return createSubscription(this, customer, items, options);
  }

  /** Cancels a subscription immediately. */
  cancel(subscription: Subscription, { invoiceNow = false } = {}): Event {
    return endSubscription(this, subscription, invoiceNow);
  }

  /** Replaces the price `from` with `to` now, and keeps the quantity. */
  swapPrice(
    subscription: Subscription,
    from: string,
    to: string,
    proration?: UpdateParams["proration_behavior"],
  ): void {
    const { id, quantity } = must(
      subscription.items.data.find(({ price }) => price.id === from),
      `${subscription.id} does not have ${from}`,
    );
    updateSubscription(this, subscription, {
      items: [{ id, price: to, quantity }],
      proration_behavior: proration,
    });
  }

  /** Sets the quantity of a licensed price now, with prorations. It adds the item if needed, and 0 deletes it. */
  setQuantity(subscription: Subscription, price: string, quantity: number): void {
    const id = subscription.items.data.find((item) => item.price.id === price)?.id;
    updateSubscription(this, subscription, {
      items: [quantity === 0 ? { id, deleted: true } : { id, price, quantity }],
    });
  }

  /** Adds, moves or ends a trial, without a credit for time that is paid. `end` is in seconds. */
  setTrialEnd(subscription: Subscription, end: number | "now"): void {
    updateSubscription(this, subscription, { trial_end: end, proration_behavior: "none" });
  }

  /** Replaces the price `from` with `to` at the period's end, or at the time `at` in seconds. */
  schedulePrice(subscription: Subscription, from: string, to: string, at?: number): void {
    const schedule = createSchedule(this, subscription);
    const {
      start_date: start,
      end_date: end,
      ...phase
    } = must(schedule.phases[0], `${schedule.id} has no phase`);
    const items = phase.items.map((item) => (item.price === from ? { ...item, price: to } : item));
    updateSchedule(this, schedule, {
      phases: [
        { ...phase, start_date: start, end_date: at ?? end, trial_end: subscription.trial_end ?? undefined },
        { ...phase, items },
      ],
    });
  }

  /** With `months`, the coupon is a repeating one, which ends that long after now. */
  applyCoupon(subscription: Subscription, percentOff: number, months?: number): Event {
    return this.update(subscription, { discounts: [this.addDiscount(percentOff, months)] });
  }

  /** Creates a coupon, which lasts `months` or else forever, and a promotion code for it. */
  addPromotionCode(code: string, { percentOff, months, ...limits }: PromotionCodeOptions): PromotionCode {
    const coupon = this.addDiscount(percentOff, months);
    return createPromotionCode(this, { ...limits, code, promotion: { type: "coupon", coupon } });
  }

  /** Pauses payment collection, or resumes it if `behavior` is null. */
  pauseCollection(
    subscription: Subscription,
    behavior: "void" | "keep_as_draft" | "mark_uncollectible" | null = "void",
  ): Event {
    return this.update(subscription, { pause_collection: behavior && { behavior, resumes_at: null } });
  }

  /** Makes the customer's payments succeed again, and pays the subscription's latest invoice if it is open. */
  recover({ customer, latest_invoice: invoice }: Subscription): void {
    this.declining.delete(customer);
    if (invoice?.status === "open") this.pay(invoice);
  }

  pay(invoice: Invoice): void {
    collectInvoice(this, invoice, "paid");
  }

  /** Starts a bank debit, which stays in progress until `pay` or `decline` is called. */
  startDebit(invoice: Invoice): void {
    collectInvoice(this, invoice, "processing");
  }

  decline(invoice: Invoice): void {
    collectInvoice(this, invoice, "declined");
  }

  voidInvoice(invoice: Invoice): void {
    closeInvoice(this, invoice, "void");
  }

  /** Forgives an invoice, as a Dashboard user can. */
  markUncollectible(invoice: Invoice): void {
    markUncollectible(this, invoice, "user_forgiven");
  }

  addCreditNote(invoice: Invoice, credit: Credit): CreditNote {
    return createCreditNote(this, invoice, credit);
  }

  /**
   * Adds a pending item to the customer's next invoice. With `invoiceNow`, the item gets its own invoice, which is
   * collected immediately.
   */
  addInvoiceItem(
    customer: string,
    { invoiceNow, ...fields }: OneOffLineFields & { invoiceNow?: boolean },
  ): InvoiceItem {
    const item = addPendingItem(this, customer, oneOffLine(this, fields));
    if (invoiceNow)
      finalizeDraftInvoice(
        this,
        draftInvoice(this, { customer, currency: item.currency }, "manual", [], [item]),
      );
    return item;
  }

  disputeInvoice(invoice: Invoice, status: Dispute["status"] = "needs_response"): void {
    disputePayment(
      this,
      must(paymentOf(this, invoice), `${invoice.id} has no payment`).payment.payment_intent,
      status,
    );
  }

  /**
   * Completes Checkout as the buyer. With `debit`, the payment stays in progress. `percentOff` simulates a promotion
   * code. The result is valid only if the session sells a subscription.
   */
  complete(sessionId: string, method: "card" | "debit" = "card", { percentOff = 0 } = {}): Subscription {
    const session = findOrThrow(this.sessions, "checkout.session", sessionId);
    completeSession(this, session, method, percentOff);
    return session.subscription as Subscription;
  }

  settleDebit(sessionId: string, isPaid: boolean): void {
    finishAsyncPayment(this, findOrThrow(this.sessions, "checkout.session", sessionId), isPaid);
  }

  /** Refunds the payment of a Checkout Session or an invoice. A negative amount simulates a failed refund. */
  refund(paidId: string, amount: number): void {
    const { id, latest_charge: charge } = this.paymentIn(paidId);
    charge.amount_refunded += amount;
    const last = this.refunds.findLast((each) => each.charge === charge && each.status !== "failed");
    const refund = { object: "refund", amount, charge, created: this.now(), status: "succeeded" } as const;
    if (amount > 0) this.refunds.push({ id: this.id("re"), ...refund });
    else must(last, `${paidId} has no refund`).status = "failed";
    if (amount > 0) this.emit("charge.refunded", { ...charge, payment_intent: id });
    else this.emit("refund.failed", { object: "refund", amount: -amount, payment_intent: id });
  }

  dispute(paidId: string, status: Dispute["status"]): void {
    disputePayment(this, this.paymentIn(paidId), status);
  }

  /** The payment of a Checkout Session or an invoice. */
  paymentIn(paidId: string): PaymentIntent {
    const session = this.sessions.find(({ id }) => id === paidId);
    const invoiceId = session?.invoice?.id ?? paidId;
    const intent =
      session?.payment_intent ??
      this.invoicePayments.find(({ invoice }) => invoice.id === invoiceId)?.payment.payment_intent;
    if (intent === undefined)
      throw new Error(`${paidId} is not a Checkout Session or an invoice with a payment`);
    return intent;
  }
}
