import assert from "node:assert/strict";
import type { StripeEmulator } from "../../../../lib/emulators/stripe/emulator.ts";
import type { Invoice, Line, Price, Subscription } from "../../../../lib/emulators/stripe/objects.ts";

/*
 * An outsider's books of one customer. They know what the seller wrote, what the customer was shown and what Stripe
 * has, and nothing that Holdfast computes.
 */

export const DAY = 86_400;
export const [FREE_UNITS, PACK_UNITS] = [100, 500];
export const TRIAL_SEATS = 10;
const SHORTEST_MONTH = 28 * DAY;
const GRACE = 14 * DAY;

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
  firstPlan?: string;
}

const sum = (numbers: number[]) => numbers.reduce((total, each) => total + each, 0);
const centsOf = (price: Price) => Number(price.unit_amount_decimal);
const isUsage = (price: Price) => price.recurring.usage_type === "metered";
const mostOf = (period: Period) => period.allowances * (period.mostOfPlan + period.mostOfAddOns);

export function expectAtMost(what: string, actual: number, most: number): void {
  assert.ok(actual <= most, `${what}: ${actual} exceeds ${most}`);
}

export class Books {
  /** Every version of each plan and add-on that the seller wrote, by name and oldest first. */
  readonly written = new Map<string, Terms[]>();
  private readonly shown = new Set<string>();
  private readonly periods: Period[] = [];
  private packUnits = 0;
  /** The units that packs have left, even if they have paid for everything since their purchase. */
  private surePackUnits = 0;
  private servedInDebt = 0;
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
    const { subscription } = this;
    const fees = subscription?.items.data.filter(({ price }) => !isUsage(price)) ?? [];
    const isTrialing = subscription?.status === "trialing";
    const start = fees[0]?.current_period_start ?? this.stripe.now();
    const last = this.periods.at(-1);
    const isRenewed = subscription !== undefined && !isTrialing && start !== last?.start;
    if (last === undefined || last.subscription !== subscription || isRenewed) {
      const paidUntil = isTrialing ? undefined : (fees[0]?.current_period_end ?? start - SHORTEST_MONTH);
      const units = {
        mostOfPlan: subscription ? 0 : FREE_UNITS,
        mostOfAddOns: 0,
        fewest: subscription ? Infinity : 0,
      };
      this.periods.push({ subscription, start, paidUntil, allowances: 1, ...units, served: 0 });
    }
    const period = this.periods.at(-1)!;
    const end = fees[0]?.current_period_end ?? this.stripe.now();
    const freeMonths = Math.floor((end - (period.paidUntil ?? end)) / SHORTEST_MONTH);
    period.allowances = Math.max(period.allowances, 1 + freeMonths);

    const fewest = fees.map(({ price, quantity: seats = 1 }) => {
      const [name, fee] = [this.nameOf(price), centsOf(price)];
      const counted = period.paidUntil === undefined ? Math.min(seats, TRIAL_SEATS) : seats;
      if (name !== "boost") period.firstPlan ??= name;
      // The seats of a plan that is chosen during a first trial are added seats, which bring only a share of their units.
      const sure =
        period.paidUntil === undefined && isTrialing && name !== "boost" && name !== period.firstPlan
          ? 1
          : counted;
      const unitsFor = (isIn: (terms: Terms) => boolean, quantity: number) =>
        this.written.get(name)!.flatMap((terms) => (isIn(terms) ? terms.included * quantity : []));
      const role = name === "boost" ? "mostOfAddOns" : "mostOfPlan";
      period[role] = Math.max(period[role], ...unitsFor((terms) => terms.fee <= fee, counted));
      return Math.min(...unitsFor((terms) => terms.fee === fee, sure));
    });
    period.fewest = Math.min(period.fewest, sum(fewest));
  }

  /** Judges the answer to a request for units. */
  noteUse(units: number, isServed: boolean): void {
    const { stripe, subscription } = this;
    const period = this.periods.at(-1)!;
    const hasPaid = stripe.invoices.some(({ status, total }) => status === "paid" && total > 0);
    const debts = stripe.invoices.filter(
      (each) => each.status === "open" && each !== subscription?.pending_update?.internal.invoice,
    );
    const stopsAt = Math.min(
      ...debts.map((each) => each.status_transitions.finalized_at! + (hasPaid ? GRACE : 0)),
    );
    const isStopped = stripe.now() >= stopsAt;
    if (!isServed) {
      const isPaidUp = subscription?.status === "active" && subscription.latest_invoice?.status === "paid";
      const room = isStopped ? 0 : isPaidUp ? Infinity : period.fewest - period.served;
      expectAtMost(`paid units left at a refusal of ${units}`, Math.max(room, this.surePackUnits), units - 1);
      return;
    }
    period.served += units;
    this.surePackUnits = Math.max(0, this.surePackUnits - units);
    if (isStopped) this.servedInDebt += units;
    expectAtMost("units served to a debtor, against its packs", this.servedInDebt, this.packUnits);
    if (!hasPaid)
      expectAtMost("units served before any payment", period.served, mostOf(period) + this.packUnits);
  }

  /** The cents of fees on these invoices. */
  feesOn(invoices: readonly Invoice[]): number {
    return sum(this.linesOn(invoices).map(({ price, amount }) => (isUsage(price) ? 0 : amount)));
  }

  /** Judges the invoices, once they have all usage. */
  close(): void {
    const lines = this.linesOn(this.stripe.invoices.filter(({ status }) => status !== "void"));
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
      return Math.max(0, period.served - invoiced - mostOf(period));
    });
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
