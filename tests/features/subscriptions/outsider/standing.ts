import assert from "node:assert/strict";
import type { StripeEmulator } from "../../../../lib/emulators/stripe/emulator.ts";
import { paymentOf, subscriptionOf } from "../../../../lib/emulators/stripe/invoices.ts";
import type { Invoice, Subscription } from "../../../../lib/emulators/stripe/objects.ts";
import { DAY, expectAtMost, monthOf } from "./books.ts";

/* What an outsider expects of a customer's debts, in both directions. It reads only the Stripe emulator. */

const [GRACE, DEBIT_WAIT] = [14 * DAY, 21 * DAY];
const PAYMENT_MIN = 50;

/** What the API allows now. */
export interface Service {
  readonly hasPlan: boolean;
  readonly hasOverage: boolean;
  /** More units are served than the packs have. */
  readonly hasUnits: boolean;
  /** One unit is refused for a debt. */
  readonly isRefused: boolean;
  readonly canBuy: boolean;
}

const isGivenUp = ({ status_details: details }: Invoice) =>
  ["max_payment_attempts", "payment_not_received"].includes(details?.uncollectible?.reason ?? "");
const isPayable = (invoice: Invoice) => invoice.status === "open" || isGivenUp(invoice);
const isSettled = (invoice: Invoice) => invoice.status !== "draft" && !isPayable(invoice);

export class Standing {
  /** When each debt arose, and by when Holdfast has heard of it. */
  private readonly debtTimes = new Map<Invoice, { since: number; heardAt: number }>();
  /** The start of the present time without a break in the debts. */
  private arrearsSince: number | undefined;
  /** The months in which the plan was served after credit had stopped, with the invoices of their fees. */
  private readonly servedMonths = new Map<number, Invoice[]>();
  private readonly lapsed = new Set<Invoice>();
  private readonly stripe: StripeEmulator;

  constructor(stripe: StripeEmulator) {
    this.stripe = stripe;
  }

  get live(): Subscription | undefined {
    return this.stripe.subscriptions.find(({ status }) =>
      ["active", "trialing", "past_due"].includes(status),
    );
  }

  get debts(): Invoice[] {
    return [...this.debtTimes.keys()].filter((each) => isPayable(each) && !this.lapsed.has(each));
  }

  /** The customer has paid, or the seller has given it time to pay. */
  get hasGrace(): boolean {
    const { invoices, subscriptions } = this.stripe;
    return (
      invoices.some((each) => subscriptionOf(each) && each.status === "paid" && each.total >= PAYMENT_MIN) ||
      subscriptions.some(({ collection_method: method }) => method === "send_invoice")
    );
  }

  /** Credit has stopped, even if Holdfast has heard of the debt late. */
  get isStopped(): boolean {
    const grace = this.hasGrace ? GRACE : 0;
    const times = this.debts.map((each) => this.debtTimes.get(each)!);
    return times.some(({ heardAt }) => this.stripe.now() > heardAt + grace);
  }

  /** Every unit must be served, because the customer has credit. */
  get hasCredit(): boolean {
    const { live, arrearsSince } = this;
    if (live === undefined || live.status === "trialing" || this.hasEndedUnpaidYear(live)) return false;
    const isProven = this.invoicesOf(live).some(({ status, total }) => status === "paid" && total > 0);
    // Until the first payment after a trial, nothing shows that the customer pays.
    if (live.trial_end !== null && !isProven) return false;
    return arrearsSince === undefined || (this.hasGrace && this.stripe.now() < arrearsSince + GRACE);
  }

  /** The plan's units and flags must be served. */
  get hasPlan(): boolean {
    const { live, arrearsSince = Infinity } = this;
    if (live === undefined || this.hasEndedUnpaidYear(live)) return false;
    if (live.status === "trialing" || this.hasCredit || this.arrearsSince === undefined) return true;
    const waits = this.stripe.now() < arrearsSince + (this.hasGrace ? GRACE : 0) + DEBIT_WAIT;
    return this.presentFeesOf(live).every((each) => isSettled(each) || (waits && this.isDebiting(each)));
  }

  /** Notes the debts that Stripe has now. Without `isHeard`, their events are lost. */
  observe(isHeard: boolean): void {
    const now = this.stripe.now();
    for (const invoice of this.stripe.invoices) {
      const subscription = subscriptionOf(invoice);
      const isOffer =
        subscription?.pending_update?.internal.invoice === invoice ||
        (invoice.billing_reason === "subscription_create" && invoice.due_date === null);
      if (!subscription || isOffer || !isPayable(invoice)) continue;
      // A debit for a subscription that is already past due gets no more trust than a card.
      const isDoubted = invoice.due_date === null && subscription.status === "past_due";
      const since = invoice.due_date ?? invoice.internal.declinedAt ?? (isDoubted ? now : Infinity);
      if (since <= now && !this.debtTimes.has(invoice))
        this.debtTimes.set(invoice, { since, heardAt: isHeard ? since + 60 : Infinity });
      const isEndedTrial = subscription.status === "canceled" && subscription.trial_start !== null;
      const hasUsage = invoice.lines.data.some(
        ({ amount, period }) => amount > 0 && period.end <= invoice.created,
      );
      if (isEndedTrial && !this.hasGrace && !hasUsage) this.lapsed.add(invoice);
    }
    const times = this.debts.map((each) => this.debtTimes.get(each)!.since);
    this.arrearsSince = times.length === 0 ? undefined : Math.min(this.arrearsSince ?? Infinity, ...times);
  }

  noteCaughtUp(): void {
    for (const times of this.debtTimes.values()) times.heardAt = Math.min(times.heardAt, this.stripe.now());
  }

  judge({ hasPlan, hasOverage, hasUnits, isRefused, canBuy }: Service): void {
    const { live, stripe } = this;
    if (live === undefined) assert.ok(!isRefused && !hasPlan, "served: the free plan, and only that");
    if (this.hasPlan) assert.ok(hasPlan, "served: a plan whose fee is settled, or waits for a debit");
    if (this.hasCredit) assert.ok(hasOverage, `${this.debts.length > 0 ? "grace" : "back"}: overage`);
    if (this.debts.length === 0 || live === undefined)
      assert.ok(canBuy, "back: a customer can buy unless it is a subscriber with a debt");
    if (!this.isStopped) return;
    assert.ok(!hasOverage, "bounded: no overage after the grace");
    if (live === undefined || live.status === "trialing") return;
    const since = Math.min(...this.debts.map(({ created }) => created));
    const stopsAt = Math.min(...this.debts.map((each) => this.debtTimes.get(each)!.heardAt)) + GRACE;
    const isClearing = (each: Invoice) =>
      this.isDebiting(each) && (!this.debts.includes(each) || stripe.now() < stopsAt + DEBIT_WAIT);
    const fees = this.presentFeesOf(live);
    if ((hasPlan || hasUnits) && !this.hasEndedUnpaidYear(live) && !this.invoicesOf(live).some(isClearing))
      this.servedMonths.set(monthOf(live, stripe.now()).start, fees);
    const unpaid = [...this.servedMonths.values()].filter((some) =>
      some.some((each) => this.debts.includes(each)),
    );
    const settled = stripe.invoices.filter(
      (each) =>
        each.created > since && isSettled(each) && this.feeLinesOf(each).some(({ amount }) => amount > 0),
    );
    expectAtMost("bounded: unpaid months served after the stop", unpaid.length, settled.length + 1);
  }

  isDebiting(invoice: Invoice): boolean {
    return paymentOf(this.stripe, invoice)?.payment.payment_intent.status === "processing";
  }

  private invoicesOf(subscription: Subscription): Invoice[] {
    return this.stripe.invoices.filter((each) => subscriptionOf(each) === subscription);
  }

  private feeLinesOf({ lines }: Invoice) {
    const priceOf = (id?: string) => this.stripe.prices.find((price) => price.id === id);
    return lines.data.filter(
      ({ pricing }) => priceOf(pricing?.price_details.price)?.recurring.usage_type === "licensed",
    );
  }

  /** The invoices that charge a fee for the present time, apart from a declined upgrade's. */
  private presentFeesOf(subscription: Subscription): Invoice[] {
    return this.invoicesOf(subscription).filter(
      (each) =>
        subscription.pending_update?.internal.invoice !== each &&
        this.feeLinesOf(each).some(({ amount, period }) => amount > 0 && period.end > this.stripe.now()),
    );
  }

  /** The manual ends a yearly plan at once if it is canceled while its fee is unpaid. */
  private hasEndedUnpaidYear(subscription: Subscription): boolean {
    const isYearly = subscription.items.data.some(({ price }) => price.recurring.interval === "year");
    const isUnpaid = this.presentFeesOf(subscription).some(
      (each) => this.debtTimes.has(each) && each.status !== "paid",
    );
    return isYearly && subscription.cancel_at !== null && isUnpaid;
  }
}
