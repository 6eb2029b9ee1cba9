import assert from "node:assert/strict";
import type { StripeEmulator } from "../../../../lib/emulators/stripe/emulator.ts";
import { subscriptionOf } from "../../../../lib/emulators/stripe/invoices.ts";
import type { Invoice, Line, Price, Subscription } from "../../../../lib/emulators/stripe/objects.ts";
import { periodAt } from "../../../../lib/emulators/stripe/periods.ts";

/*
 * An outsider's books of one customer. They know what the seller wrote, what the customer was shown and what Stripe
 * has, and nothing that Holdfast computes.
 */

export const DAY = 86_400;
export const [FREE_UNITS, PACK_UNITS] = [100, 500];
export const TRIAL_SEATS = 10;
const SHORTEST_MONTH = 28 * DAY;

/** In cents. `fee` and `included` are for one seat, or one add-on. */
export interface Terms {
  readonly fee: number;
  readonly included: number;
  readonly price: number;
}

/** The time that one fee pays for, a first trial, or a time without a subscription. Times are in seconds. */
interface Period {
  readonly subscription: Subscription | undefined;
  readonly start: number;
  /** Absent for a first trial, which is one allowance however long it lasts. */
  readonly paidUntil?: number;
  allowances: number;
  /** The most units that the seller wrote for the plan's fee and for the add-ons' fee, and the fewest for both. */
  mostOfPlan: number;
  mostOfAddOns: number;
  fewest: number;
  served: number;
  refunded: number;
  /** During a trial, the present plan and when each of its seats was added. */
  trial?: { readonly plan: string; readonly seatTimes: number[] };
}

const sum = (numbers: number[]) => numbers.reduce((total, each) => total + each, 0);
const centsOf = (price: Price) => Number(price.unit_amount_decimal);
const isUsage = (price: Price) => price.recurring.usage_type === "metered";
const mostOf = (period: Period) => period.allowances * (period.mostOfPlan + period.mostOfAddOns);

export const cents = (amount: string | null | undefined) => Math.round(Number(amount ?? 0) * 100);
export const monthOf = ({ billing_cycle_anchor: anchor }: Subscription, time: number) =>
  periodAt(anchor, { interval: "month", interval_count: 1 }, time);

export function expectAtMost(what: string, actual: number, most: number): void {
  assert.ok(actual <= most, `${what}: ${actual} exceeds ${most}`);
}

export class Books {
  /** Every version of each plan and add-on that the seller wrote, by name and oldest first. */
  readonly written = new Map<string, Terms[]>();
  readonly forgiven = new Set<Invoice>();
  private readonly shown = new Set<string>();
  private readonly periods: Period[] = [];
  private readonly stopsBillingAt = new Map<Subscription, number>();
  packUnits = 0;
  /** The units that packs have left, even if they have paid for everything since their purchase. */
  private surePackUnits = 0;
  private readonly uses: { key: string; units: number; period: Period }[] = [];
  private readonly stripe: StripeEmulator;

  constructor(stripe: StripeEmulator) {
    this.stripe = stripe;
  }

  get subscription(): Subscription | undefined {
    return this.stripe.subscriptions.find(({ status }) => status !== "canceled");
  }

  nameOf(price: Price): string {
    return [...this.written.keys()].find((name) => price.internal?.name?.startsWith(name))!;
  }

  show(name: string, { fee, price }: Pick<Terms, "fee" | "price">): void {
    this.shown.add(`${name} fee ${fee}`).add(`${name} price ${price}`);
  }

  addPack(): void {
    this.packUnits += PACK_UNITS;
    this.surePackUnits += PACK_UNITS;
  }

  /** Notes what the customer has in Stripe now. */
  observe(): void {
    for (const invoice of this.stripe.invoices) {
      const owner = subscriptionOf(invoice);
      const isStopped =
        invoice.internal.isGivenUp && owner?.status === this.stripe.failedPayments?.subscription;
      if (isStopped && owner?.status.match(/canceled|paused/) && !this.stopsBillingAt.has(owner))
        this.stopsBillingAt.set(owner, this.stripe.now());
    }
    const { subscription } = this;
    const fees = subscription?.items.data.filter(({ price }) => !isUsage(price)) ?? [];
    const isTrialing = subscription?.status === "trialing";
    const month = subscription && !isTrialing ? monthOf(subscription, this.stripe.now()) : undefined;
    const start = month?.start ?? fees[0]?.current_period_start ?? this.stripe.now();
    const end = month?.end ?? fees[0]?.current_period_end ?? this.stripe.now();
    const last = this.periods.at(-1);
    const isRenewed = subscription !== undefined && !isTrialing && start !== last?.start;
    if (last === undefined || last.subscription !== subscription || isRenewed) {
      const paidUntil =
        isTrialing && subscription.metadata["holdfast_account"]
          ? undefined
          : (month?.end ?? start - (isTrialing ? 0 : SHORTEST_MONTH));
      const units = {
        mostOfPlan: subscription ? 0 : FREE_UNITS,
        mostOfAddOns: 0,
        fewest: subscription ? Infinity : 0,
      };
      this.periods.push({ subscription, start, paidUntil, allowances: 1, ...units, served: 0, refunded: 0 });
    }
    const period = this.periods.at(-1)!;
    const freeMonths = Math.floor((end - (period.paidUntil ?? end)) / SHORTEST_MONTH);
    period.allowances = Math.max(period.allowances, 1 + freeMonths);

    const isSoldTrial = isTrialing && period.paidUntil === undefined;
    const fewest = fees.map(({ price, quantity: seats = 1 }) => {
      const [name, fee] = [this.nameOf(price), centsOf(price)];
      const counted = period.paidUntil === undefined ? Math.min(seats, TRIAL_SEATS) : seats;
      const sure = isSoldTrial ? this.trialSeatsOf(period, name, counted, end) : counted;
      const unitsFor = (isIn: (terms: Terms) => boolean, quantity: number) =>
        this.written
          .get(name)!
          .flatMap((terms) => (isIn(terms) ? Math.floor(terms.included * quantity) : []));
      const role = name === "boost" ? "mostOfAddOns" : "mostOfPlan";
      period[role] = Math.max(period[role], ...unitsFor((terms) => terms.fee <= fee, counted));
      return Math.min(...unitsFor((terms) => terms.fee === fee, sure));
    });
    period.fewest = Math.min(isSoldTrial ? Infinity : period.fewest, sum(fewest));
  }

  /** A seat that is added during a trial brings the share of its units for the rest of the trial. */
  private trialSeatsOf(period: Period, plan: string, seats: number, end: number): number {
    const now = this.stripe.now();
    if (period.trial?.plan !== plan)
      period.trial = { plan, seatTimes: Array(period.trial ? 1 : seats).fill(period.start) };
    const { seatTimes } = period.trial;
    while (seatTimes.length < seats) seatTimes.push(now);
    return sum(seatTimes.slice(0, seats).map((time) => (end - time) / (end - period.start)));
  }

  /** The units that the customer is sure to have left of its plan. */
  get room(): number {
    const { fewest, served } = this.periods.at(-1)!;
    return fewest - served;
  }

  /** Returns the key of the largest use among the last few, and forgets that use. */
  takeRefund(): string | undefined {
    const [use] = this.uses.slice(-6).toSorted((a, b) => b.units - a.units);
    if (use === undefined) return undefined;
    this.uses.splice(this.uses.indexOf(use), 1);
    use.period.refunded += use.units;
    return use.key;
  }

  /** Judges the answer to a request for units. `room` is what the plan must still serve. */
  noteUse(key: string, units: number, isServed: boolean, room: number): void {
    const period = this.periods.at(-1)!;
    if (!isServed) {
      expectAtMost(`paid units left at a refusal of ${units}`, Math.max(room, this.surePackUnits), units - 1);
      return;
    }
    period.served += units;
    this.uses.push({ key, units, period });
    this.surePackUnits = Math.max(0, this.surePackUnits - units);
    const isTrusted = this.stripe.invoices.some(
      (each) =>
        each.total > 0 &&
        (each.status === "paid" ||
          (each.status !== "draft" && !each.internal.declinedAt) ||
          this.forgiven.has(each)),
    );
    if (!isTrusted && this.stripe.debiting.size === 0)
      expectAtMost(
        "units served before any payment",
        period.served - period.refunded,
        mostOf(period) + this.packUnits,
      );
  }

  /** The cents of fees on these invoices. */
  feesOn(invoices: readonly Invoice[]): number {
    return sum(this.linesOn(invoices).map(({ price, amount }) => (!price || isUsage(price) ? 0 : amount)));
  }

  /** Judges the invoices, once they have all usage. */
  close(): void {
    const billed = this.stripe.invoices.filter((each) => each.status !== "void" || this.forgiven.has(each));
    const lines = this.linesOn(billed).filter(({ price }) => price);
    const charged = lines.flatMap(({ price, amount }) =>
      amount > 0 ? `${this.nameOf(price)} ${isUsage(price) ? "price" : "fee"} ${centsOf(price)}` : [],
    );
    const unshown = [...new Set(charged).difference(this.shown)];
    expectAtMost(`prices that the customer was not shown (${unshown.join(", ")})`, unshown.length, 0);
    const unexplained = this.periods.map((period, index) => {
      const end = this.periods[index + 1]?.start ?? Infinity;
      const own = lines.filter(
        ({ price, amount, period: { start } }) =>
          isUsage(price) && amount > 0 && start >= period.start && start < end,
      );
      const invoiced = sum(own.map(({ quantity }) => quantity ?? 0));
      expectAtMost(
        `units invoiced for period ${index}, against those beyond its fee`,
        invoiced,
        Math.max(0, period.served - period.fewest),
      );
      // Stripe bills no more usage of a subscription once it has canceled or paused it for a debt.
      const endsAt = this.stopsBillingAt.get(period.subscription!) ?? Infinity;
      if (end > endsAt - 60) return 0;
      return Math.max(0, period.served - period.refunded - invoiced - mostOf(period));
    });
    const kept = this.linesOn(this.stripe.invoices.filter(({ status }) => status !== "void"));
    const credited = -sum(kept.map(({ metadata, amount }) => (metadata["holdfast_cycle"] ? amount : 0)));
    const priceMax = Math.max(...[...this.written.values()].flat().map(({ price }) => price));
    expectAtMost(
      "credits, against the refunds",
      credited,
      Math.ceil(sum(this.periods.map(({ refunded }) => refunded)) * priceMax),
    );
    expectAtMost(
      "credits, against the usage charged",
      credited,
      sum(kept.map(({ price, amount }) => (price && isUsage(price) ? amount : 0))),
    );
    expectAtMost(
      `units neither given nor invoiced (${unexplained.join(", ")}), against the packs`,
      sum(unexplained),
      this.packUnits,
    );
  }

  private linesOn(invoices: readonly Invoice[]): (Line & { price: Price })[] {
    return invoices
      .flatMap(({ lines }) => lines.data)
      .map((line) => ({
        ...line,
        price: this.stripe.prices.find(({ id }) => id === line.pricing?.price_details.price)!,
      }));
  }
}
