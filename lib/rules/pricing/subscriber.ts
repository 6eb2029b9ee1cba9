import { type Infer, v } from "convex/values";
import { fromScaled, toScaled } from "../billing/money.ts";
import { type Price, type PriceRule, priceRuleValidator } from "../billing/prices.ts";
import type { LineKey } from "../ledger/lines.ts";
import { getOwnProperty } from "../../shared/own-value.ts";
import { isSameValue } from "../../shared/same-value.ts";
import { twelfthOf } from "./fees.ts";
import { type Fee, feeValidator, type PlanTerms } from "./fields.ts";
import { type Period, periodAt, type Purchase, type Timeline } from "./timeline.ts";

/*
 * A Stripe subscriber pays its subscription's prices, whatever its plan lists today. These prices affect only amounts,
 * not limits or included units.
 */

/** The prices of a Stripe subscription. A fee or price is null if Holdfast's pricing model cannot express it. */
export const subscriberPricesValidator = v.object({
  currency: v.string(),
  /** The fee per month. Stripe charges it every `feeMonths` months. */
  fee: v.union(feeValidator, v.null()),
  feeMonths: v.number(),
  /** The fee per month of each add-on, with its count as the seats. Absent without add-ons. */
  addOnFees: v.optional(v.record(v.string(), v.union(feeValidator, v.null()))),
  prices: v.record(v.string(), v.union(priceRuleValidator, v.null())),
  /** An upgrade is paid, but the metered items are still those of the previous plan. */
  isBeforeSwap: v.optional(v.literal(true)),
  /** Set if Stripe's billing periods for the usage differ from the customer's billing cycles. */
  isOffCycle: v.optional(v.literal(true)),
});
export type SubscriberPrices = Infer<typeof subscriberPricesValidator>;

/** A change of a subscriber's prices. If `subscriber` is absent, no subscription sets the prices from then on. */
export interface SubscriberChange {
  readonly fromMs: number;
  readonly planKey: string | null;
  /** Counts the changes of the plan or the metered prices, and not those of the fee. */
  readonly revision?: number;
  readonly subscriber?: SubscriberPrices;
  /** Set on a change that adds a feature's item. Version 0.4.0 set none, and its statements keep their amounts. */
  readonly ruleset?: number;
}

/** The changes that apply at some time between `startMs` and `endMs`. `changes` must be ordered oldest first. */
export function subscriberChangesBetween(
  changes: readonly SubscriberChange[],
  startMs: number,
  endMs: number,
): SubscriberChange[] {
  return changes.filter(
    ({ fromMs }, index) =>
      fromMs < endMs && (fromMs >= startMs || (changes[index + 1]?.fromMs ?? Infinity) > startMs),
  );
}

/** Returns the subscription's prices with an add-on's fee as the fee. Undefined if it does not have the add-on. */
export function pricesOfAddOn(
  subscriber: SubscriberPrices | undefined,
  key: string,
): SubscriberPrices | undefined {
  const fee = getOwnProperty(subscriber?.addOnFees, key);
  return subscriber && fee !== undefined ? { ...subscriber, fee } : undefined;
}

/** Maps a subscriber's changes to those for the timeline of an add-on, in which the add-on is the plan. */
export function changesOfAddOn(changes: readonly SubscriberChange[], key: string): SubscriberChange[] {
  return changes.map(({ fromMs, subscriber: all }) => {
    const subscriber = pricesOfAddOn(all, key);
    return { fromMs, planKey: subscriber ? key : null, subscriber };
  });
}

/** Whether only Stripe knows the fee of the plan or of an add-on. */
export function hasInexpressibleFee(subscriber: SubscriberPrices | undefined): boolean {
  return subscriber?.fee === null || Object.values(subscriber?.addOnFees ?? {}).includes(null);
}

/**
 * Splits a cycle's timeline periods at each change of the subscription's prices, and bills each part at the
 * subscription's fee.
 */
export function withSubscriberFees(timeline: Timeline, changes: readonly SubscriberChange[]): Period[] {
  const added = changes
    .filter(({ fromMs }) => fromMs > timeline[0].fromMs)
    .map(({ fromMs }) => ({ ...periodAt(timeline, fromMs), fromMs }));
  return [...timeline, ...added]
    .toSorted((one, other) => one.fromMs - other.fromMs)
    .map((period) => {
      const { billed, fromMs } = period;
      const isBilled = ({ planKey }: SubscriberChange): boolean => planKey === billed?.planKey;
      // After a correction, bill the time on the mistaken plan at the fee that the subscription has for the corrected
      // plan.
      const isCorrected = timeline.some((each) => each.isCorrected && each.fromMs <= fromMs);
      const { subscriber } =
        subscriberChangesBetween(changes, fromMs, fromMs + 1).findLast(isBilled) ??
        changes.find((each) => isCorrected && each.fromMs > fromMs && isBilled(each)) ??
        {};
      const charged = subscriber ?? (billed?.subscribedMeters && listedTwelfth(billed.terms));
      if (billed === null || charged === undefined) return period;
      const terms = { limits: {}, currency: charged.currency, fee: charged.fee ?? undefined };
      return {
        ...period,
        billed: { ...billed, terms, ...(charged.feeMonths === 12 && { interval: "year" as const }) },
      };
    });
}

/**
 * Returns a twelfth of the plan's yearly fee. It is used until the yearly subscription's prices have been read from
 * Stripe.
 */
function listedTwelfth(terms: Purchase["terms"]): Omit<SubscriberPrices, "prices"> | undefined {
  const { fee, currency = "" } = terms ?? {};
  if (fee?.per !== "year") return undefined;
  return { currency, fee: { amount: twelfthOf(fee.amount), perSeat: fee.perSeat }, feeMonths: 12 };
}

/** The subscription's fee as a plan would list it. Undefined if it is unknown. */
export function subscribedFee(subscriber: SubscriberPrices | undefined): Fee | undefined {
  const { fee, feeMonths } = subscriber ?? {};
  if (!fee || feeMonths !== 12) return fee ?? undefined;
  // The stored monthly amount was truncated when it was divided by 12. Rounding up the last two decimal places restores
  // the yearly amount.
  return { ...fee, amount: fromScaled(((toScaled(fee.amount) * 12n + 99n) / 100n) * 100n), per: "year" };
}

/** The subscription's fee and prices as a plan would list them, without those that only Stripe can express. */
export function paidTermsOf(subscriber: SubscriberPrices): Pick<PlanTerms, "currency" | "fee" | "prices"> {
  const prices = Object.entries(subscriber.prices).flatMap(([feature, rule]) =>
    rule === null ? [] : [[feature, rule] as const],
  );
  return {
    currency: subscriber.currency,
    fee: subscribedFee(subscriber),
    prices: Object.fromEntries(prices),
  };
}

/**
 * Returns the subscription's price at the time that the usage was recorded, or undefined if the subscription has no
 * item that bills it. Stripe is assumed to restart tiers and packages whenever a subscription item is replaced, so
 * `item` identifies which item applied.
 */
export function subscriberPrice(
  changes: readonly SubscriberChange[],
  { planKey, subscriberRevision = 0, isPriceFixed }: LineKey,
  feature: string,
): { price: Price | null; item: number; hasWaited: boolean } | undefined {
  const ofPlan = changes.filter((change) => change.planKey === planKey);
  // If no change is old enough, use the plan's first change. Usage can be recorded after a renewal, but before Holdfast
  // has read the renewal from Stripe. Such usage is billed at the new billing period's prices.
  const recorded = ofPlan.findLast(({ revision = 0 }) => revision <= subscriberRevision) ?? ofPlan[0];
  if (recorded === undefined) return undefined;
  const ruleOf = (change?: SubscriberChange): PriceRule | null | undefined =>
    getOwnProperty(change?.subscriber?.prices, feature);
  // Usage without an item waits for one, and Stripe then bills it at that item's price, even if the plan is edited later.
  const next = changes
    .slice(changes.indexOf(recorded))
    .find((each) => each.planKey !== planKey || ruleOf(each) !== undefined);
  const hasWaited =
    ruleOf(recorded) === undefined &&
    !isPriceFixed &&
    next?.planKey === planKey &&
    next.ruleset !== undefined;
  const found = hasWaited ? next : recorded;
  const rule = ruleOf(found);
  if (found.subscriber === undefined || rule === undefined) return undefined;
  const item = changes
    .slice(0, changes.indexOf(found))
    .findLastIndex((earlier) => earlier.planKey !== planKey || !isSameValue(ruleOf(earlier), rule));
  return { price: rule === null ? null : { rule, currency: found.subscriber.currency }, item, hasWaited };
}
