/** Tracks a customer's charges, how much of them the provider has billed, and the corrections of any difference. */
import { checkInvariant } from "../violation.ts";
import type { DailyUnitsShare } from "./days.ts";
import type { Decision } from "./operations.ts";
import { type Price, featurePriceOf } from "./plans.ts";
import { type ExpectedStatementLine, stripeCustomerOfLine } from "./terms.ts";
import type { TermsTimeline } from "./timeline.ts";

interface UnitParts {
  units: number;
  includedUnits: number;
  prepaidUnits: number;
}

/** One job, event or carry-over on a statement. */
export interface Charge extends ExpectedStatementLine, UnitParts {
  /** Set by a correction. See `unlinkedLineOf`. */
  readonly unlinked?: ExpectedStatementLine;
  readonly meterId: string;
  /** The billable units that the provider has received. They differ from `units` after late usage or a refund. */
  billedUnits: number;
  /** The cycle whose budget paid. Absent on a carry-over. */
  budgetCycle?: string;
  /** The charge's billable units, if they cost nothing when they were used. */
  freeUnits?: number;
  /** The included units that refunds of other charges have passed to this one. */
  receivedUnits?: number;
  /** The included units that a job kept from another plan, where they had no price or were included. */
  keptFreeUnits?: number;
  keptIncludedUnits?: number;
  /** Whether the charge had included units when it was recorded. */
  readonly wasIncluded: boolean;
  /** The billable units that stay on this line, because a review has carried their refund over as a credit. */
  creditedUnits?: number;
  share?: DailyUnitsShare;
  /** A review has written off or carried over this charge's billable units. */
  isRemoved?: boolean;
  readonly carried: Charge[];
}

/**
 * The usage events that Stripe received for one customer, feature and cycle. Each event's units are listed, oldest
 * first.
 */
export interface StripeMeter {
  readonly stripeCustomerId: string;
  readonly feature: string;
  readonly cycle: string;
  readonly eventUnits: number[];
}

export class Charges {
  readonly all: Charge[] = [];
  timeline: TermsTimeline;
  private readonly stripeFeatures: readonly string[];

  constructor(timeline: TermsTimeline, stripeFeatures: readonly string[]) {
    this.timeline = timeline;
    this.stripeFeatures = stripeFeatures;
  }

  isSentToStripe(line: ExpectedStatementLine): boolean {
    return stripeCustomerOfLine(line) !== null && this.stripeFeatures.includes(line.feature);
  }

  costsMoney(line: ExpectedStatementLine): boolean {
    return this.isSentToStripe(line) || (featurePriceOf(line.terms.plan, line.feature) ?? 0) !== 0;
  }

  /**
   * Before a charge is refunded, gives its included units to billable usage on the same statement line, starting with
   * usage of the same day. The charge's `dailyUnits` are not passed on, because they return to that day's allowance.
   * On a free line it passes on only what it has received, which any other charge of the line could have received.
   * Units that a job kept from another plan are never passed on.
   */
  passOnIncluded(charge: Charge, dailyUnits: number, nowMs: number): void {
    const rankOf = ({ share }: Charge): number => (share && share.group === charge.share?.group ? 0 : 1);
    const others = this.reachOf(charge).filter((each) => each !== charge);
    const ownUnits = this.isFree(charge) ? charge.includedUnits - (charge.receivedUnits ?? 0) : 0;
    const { keptFreeUnits = 0, keptIncludedUnits = 0 } = charge;
    const reservedUnits = Math.max(ownUnits, keptFreeUnits + Math.max(keptIncludedUnits, dailyUnits));
    for (const other of others.toSorted((one, another) => rankOf(one) - rankOf(another))) {
      const units = Math.min(charge.includedUnits - reservedUnits, other.units - (other.creditedUnits ?? 0));
      if (units <= 0) continue;
      charge.includedUnits -= units;
      other.includedUnits += units;
      other.receivedUnits = (other.receivedUnits ?? 0) + units;
      other.units -= units;
      this.billLocally(other, nowMs);
    }
  }

  /**
   * Whether refunding this charge lets its daily included units cover other usage on its statement line. They cannot if
   * a review has written off or carried over units of that line.
   */
  replacesBillable(charge: Charge): boolean {
    const line = this.lineOf(charge);
    return line.length > 0 && !this.isFree(charge) && !line.some(({ isRemoved }) => isRemoved);
  }

  /** Returns the daily usage on other statement lines than this charge's. */
  sharesApartFrom(charge: Charge): DailyUnitsShare[] {
    const line = new Set(this.lineOf(charge));
    return line.size === 0
      ? []
      : this.all.flatMap((each) => (each.share && !line.has(each) ? each.share : []));
  }

  /** Returns the charges that a refund of this one can make cheaper. Overage from before included usage stays billed. */
  reachOf(charge: Charge): Charge[] {
    const line = this.lineOf(charge);
    const earlier = this.all.slice(0, this.all.indexOf(charge) + 1);
    const first = earlier.findLastIndex(
      (each) =>
        each.wasIncluded && each.feature === charge.feature && each.budgetCycle === charge.budgetCycle,
    );
    return line.filter((each) => this.all.indexOf(each) >= first);
  }

  private isFree(charge: Charge): boolean {
    const { price } = this.timeline.priceOf(charge);
    return price === null ? !this.isSentToStripe(charge) : price === 0;
  }

  /** Returns the charges on the same statement line, or none if this charge cannot pass on included units. */
  private lineOf(charge: Charge): Charge[] {
    const priceOf = (each: Charge): Price | null => this.timeline.priceOf(each).price;
    const isOfLine = (each: Charge): boolean =>
      each.meterId === charge.meterId &&
      each.terms.plan?.key === charge.terms.plan?.key &&
      each.budgetCycle === each.cycle &&
      stripeCustomerOfLine(each) === each.stripeCustomerId &&
      priceOf(each) === priceOf(charge);
    return isOfLine(charge) ? this.all.filter(isOfLine) : [];
  }

  add(line: ExpectedStatementLine, parts: UnitParts, meterId: string, nowMs: number): Charge {
    const charge = {
      ...line,
      ...parts,
      meterId,
      billedUnits: 0,
      carried: [],
      wasIncluded: parts.includedUnits > 0,
    };
    this.all.push(charge);
    this.billLocally(charge, nowMs);
    return charge;
  }

  /**
   * Refunds a charge and the charges that were carried over from it. Money is thus returned only on the statement lines
   * that still bill the usage.
   */
  refund(charge: Charge, nowMs: number): void {
    const units = charge.creditedUnits ?? 0;
    Object.assign(charge, { units, includedUnits: 0, prepaidUnits: 0, freeUnits: 0, isRemoved: false });
    this.billLocally(charge, nowMs);
    for (const carried of charge.carried) this.refund(carried, nowMs);
  }

  /**
   * Applies a review's decision to each price group of a meter. A write-off drops the unbilled units. A carry-over
   * moves unbilled units or credits to the current cycle, where the price must be the same.
   */
  decide({ atMs, meterId, carriedToMeterId }: Decision): void {
    const { timeline } = this;
    const groups = this.groupsOf(meterId).filter((group) =>
      carriedToMeterId === null ? unbilledUnits(group) > 0 : unbilledUnits(group) !== 0,
    );
    checkInvariant(
      groups.length > 0,
      "a review corrects only what the provider has not billed",
      () => meterId,
    );
    for (const group of groups) {
      const sources = sourcesOf(group);
      for (const charge of sources) {
        // If only one charge causes the group's unbilled balance, take the group's net balance, because refunds at the
        // same price offset part of that charge.
        const units = unbilledUnits(sources.length === 1 ? group : [charge]);
        charge.units -= units;
        charge.isRemoved ||= units > 0;
        if (carriedToMeterId === null) continue;
        const line = { ...timeline.lineOf(timeline.now(atMs), charge.feature, atMs), isCarried: true };
        const [from, to] = [charge, line].map((each) => timeline.priceOf(each).price);
        checkInvariant(
          from === to && typeof to !== "string",
          "usage is carried over only at the same price",
          () => `${from}, then ${to}`,
        );
        const carried = this.add(line, { units, includedUnits: 0, prepaidUnits: 0 }, carriedToMeterId, atMs);
        if (units > 0) charge.carried.push(carried);
        else charge.creditedUnits = (charge.creditedUnits ?? 0) - units;
      }
      for (const charge of group) charge.billedUnits = charge.units;
    }
  }

  /** Marks a meter's charges as billed. An operator who accepts a difference bills or refunds it by hand. */
  accept(meterId: string): void {
    for (const charge of this.groupsOf(meterId).flat()) charge.billedUnits = charge.units;
  }

  /**
   * Lets each refund that Stripe has billed offset unsent usage under another plan at the same price. The offset is
   * final, even if an edit later gives the two plans different prices.
   */
  offsetAcrossPlans(meterId: string): void {
    for (const group of this.groupsOf(meterId)) {
      const sent = group.filter((charge) => this.isSentToStripe(charge));
      const ofPlan = ({ terms }: Charge): Charge[] =>
        sent.filter((each) => each.terms.plan?.key === terms.plan?.key);
      const leftOf = (charge: Charge, sign: 1 | -1): number =>
        Math.max(0, Math.min(sign * unbilledUnits([charge]), sign * unbilledUnits(ofPlan(charge))));
      for (const refunded of sent)
        for (const unsent of sent) {
          const units = Math.min(leftOf(refunded, -1), leftOf(unsent, 1));
          refunded.billedUnits -= units;
          unsent.billedUnits += units;
        }
    }
  }

  /**
   * Whether a decision on this meter has no single right result. If a refund offsets part of several late charges, the
   * rules do not say which charge the decision removes units from.
   */
  isAmbiguous(meterId: string): boolean {
    return this.groupsOf(meterId).some((group) => {
      const sources = sourcesOf(group);
      return sources.length > 1 && unbilledUnits(sources) !== unbilledUnits(group);
    });
  }

  /**
   * Returns the charges that still have to be sent to Stripe, grouped by price. A refund offsets only later usage at
   * the same price.
   */
  owedTo({ stripeCustomerId, feature, cycle }: Omit<StripeMeter, "eventUnits">): Charge[][] {
    const charges = this.all.filter(
      (each) =>
        stripeCustomerOfLine(each) === stripeCustomerId && each.feature === feature && each.cycle === cycle,
    );
    return this.byPrice(charges).filter((group) => unbilledUnits(group) > 0);
  }

  /**
   * Marks the unsent charges as billed if the next event that Stripe received equals their sum. The product may send an
   * event at any time, but the event must equal the unsent units at some moment.
   */
  matchNextEvent(meter: StripeMeter): void {
    if (meter.eventUnits.length === 0) return;
    const owed = this.owedTo(meter).flat();
    if (unbilledUnits(owed) !== meter.eventUnits[0]) return;
    meter.eventUnits.shift();
    for (const charge of owed) charge.billedUnits = charge.units;
  }

  /**
   * Marks a charge as billed immediately, unless it is sent to Stripe. If the charge's cycle or Stripe link has ended,
   * it is marked only if it is known to be free.
   */
  private billLocally(charge: Charge, nowMs: number): void {
    const { timeline } = this;
    const link = stripeCustomerOfLine(charge);
    const isOpen =
      timeline.cycleAt(nowMs) <= charge.cycle &&
      (link === null || link === timeline.current.own.stripeCustomerId);
    const isFree = charge.terms.plan !== null && timeline.priceOf(charge).isFree;
    if (!this.isSentToStripe(charge) && (isOpen || isFree)) charge.billedUnits = charge.units;
  }

  private groupsOf(meterId: string): Charge[][] {
    return this.byPrice(this.all.filter((charge) => charge.meterId === meterId));
  }

  private byPrice(charges: readonly Charge[]): Charge[][] {
    const prices = charges.map((charge) => this.timeline.priceOf(charge).price);
    return [...new Set(prices)].map((price) => charges.filter((_, index) => prices[index] === price));
  }
}

export function unbilledUnits(charges: readonly Charge[]): number {
  return charges.reduce((sum, { units, billedUnits }) => sum + units - billedUnits, 0);
}

/**
 * Returns the charges that cause a group's unbilled balance: the late charges if the balance is positive, and the
 * refunded charges if it is negative.
 */
function sourcesOf(group: readonly Charge[]): Charge[] {
  return group.filter((charge) => unbilledUnits([charge]) * unbilledUnits(group) > 0);
}

/**
 * Returns a charge's line as it would be without a Stripe link. Once an edit or a correction gives that line a price, its
 * units count toward `maxOverage`, even if the link keeps them free.
 */
export function unlinkedLineOf(charge: Charge): ExpectedStatementLine {
  const { terms, listedPlan } = charge.unlinked ?? charge;
  return { ...charge, terms, listedPlan, stripeCustomerId: null, link: null };
}
