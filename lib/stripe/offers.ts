import { type Infer, v } from "convex/values";
import { FEATURE_CLICKS } from "../billing/features.ts";
import { fromScaled, rounded, times, toScaled } from "../billing/money.ts";
import { isFreePlan, isZeroPrice, type PriceRule, priceRuleValidator } from "../billing/prices.ts";
import { effectiveCaps } from "../gate/caps.ts";
import type { Cap } from "../gate/types.ts";
import { capValidator } from "../gate/validators.ts";
import { type Fee, feeValidator } from "../pricing/fields.ts";
import type { SubscriberPrices } from "../pricing/subscriber.ts";
import { ownValue } from "../shared/own-value.ts";
import { packError } from "./limits.ts";
import { type Pack, packValidator } from "./purchases.ts";

/* Which of the seller's plans and packs one customer may buy on the hosted page. The list and the purchase share these rules. */

const unitsByFeature = v.record(v.string(), v.number());

/** What a buyer sees of a plan. */
const offeredPlanValidator = v.object({
  key: v.string(),
  name: v.string(),
  currency: v.string(),
  fee: v.optional(feeValidator),
  prices: v.optional(v.record(v.string(), priceRuleValidator)),
  limits: v.record(v.string(), v.union(v.number(), v.null())),
  included: v.optional(unitsByFeature),
  includedPerSeat: v.optional(unitsByFeature),
  maxOverage: v.optional(unitsByFeature),
  rollover: v.optional(unitsByFeature),
  caps: v.optional(v.array(capValidator)),
});

export const planOfferValidator = v.object({
  plan: offeredPlanValidator,
  seats: v.number(),
  /** The fee for all seats. */
  monthlyAmount: v.string(),
  /** A subscriber pays with its saved payment method, and others in Checkout. */
  isSubscriptionChange: v.boolean(),
});
export type PlanOffer = Infer<typeof planOfferValidator>;
export const packOfferValidator = v.object({ pack: packValidator });
export type Offer = PlanOffer | Infer<typeof packOfferValidator>;

interface Allowance {
  readonly limits: Readonly<Record<string, number | null>>;
  readonly included?: Readonly<Record<string, number>>;
  readonly maxOverage?: Readonly<Record<string, number>>;
  readonly caps?: readonly Cap[];
}

interface Plan extends Allowance {
  readonly key: string;
  readonly name: string;
  readonly currency?: string;
  readonly fee?: Fee;
  readonly prices?: Readonly<Record<string, PriceRule>>;
  readonly includedPerSeat?: Readonly<Record<string, number>>;
  readonly rollover?: Readonly<Record<string, number>>;
  readonly stripePriceIds?: readonly string[];
}

export interface Shopper {
  readonly currentPlan: Plan | null;
  readonly subscriber?: SubscriberPrices;
  /** Its unpaid or paused subscriptions. */
  readonly dormantIds: readonly string[];
  /** `limits`, `included`, `maxOverage` and `caps` are its overrides. */
  readonly customer: Allowance & {
    readonly seats: number;
    readonly nextPlan: object | null;
    readonly subscription?: {
      readonly status: string;
      readonly periodEndMs: number;
      readonly cancelAtMs: number | null;
    };
  };
}

const feeOf = (plan: Pick<Plan, "fee"> | null, seats: number): bigint =>
  toScaled(times(plan?.fee?.amount ?? "0", plan?.fee?.perSeat ? seats : 1));

/** The customer's monthly fee, after `toScaled`. A subscriber can pay another fee than its plan lists today. */
export function paidFee({ currentPlan, subscriber, customer }: Shopper): bigint {
  return feeOf({ fee: subscriber?.fee ?? currentPlan?.fee }, customer.seats);
}

const isPriced = (plan: Plan | null, feature: string): boolean =>
  !isZeroPrice(ownValue(plan?.prices, feature) ?? "0");

const hasCurrency = ({ currentPlan, subscriber }: Shopper, currency: string): boolean =>
  (subscriber?.currency ?? currentPlan?.currency ?? currency) === currency;

export function offerPlan(shopper: Shopper, plan: Plan): PlanOffer | null {
  const { currentPlan, customer } = shopper;
  const { key, name, currency, fee, prices, limits, included, includedPerSeat, rollover, caps } = plan;
  // The customer's own spending cap stays after the change.
  const maxOverage = customer.maxOverage ? { ...plan.maxOverage, ...customer.maxOverage } : plan.maxOverage;
  const { seats } = customer;
  const isSubscriptionChange = customer.subscription !== undefined;
  const isSold = !isFreePlan(plan) && (plan.stripePriceIds ?? []).length > 0;
  if (!isSold || currency === undefined || !hasCurrency(shopper, currency) || !mayChangePlan(shopper))
    return null;
  // Stripe counts seats as the quantity of the fee, so any other plan would drop them.
  if (seats > 1 && feeOf(plan, seats) === feeOf(plan, 1)) return null;
  if (isSubscriptionChange && key === currentPlan?.key) return null;
  if (isSubscriptionChange && feeOf(plan, seats) <= paidFee(shopper)) return null;
  if (
    Object.keys(currentPlan?.prices ?? {}).some(
      (feature) =>
        isPriced(currentPlan, feature) &&
        [plan, { ...plan, maxOverage }].some((terms) => hasFreeUsage(terms, feature, seats)),
    )
  )
    return null;
  // The customer's own caps stay. A cap's exceptions can name other customers' members.
  const shownCaps = Object.keys(limits)
    .flatMap((feature) => effectiveCaps(feature, caps, customer.caps))
    .map(({ overrides: _overrides, ...cap }) => cap);
  return {
    plan: {
      key,
      name,
      currency,
      fee,
      prices,
      limits,
      included,
      includedPerSeat,
      maxOverage,
      rollover,
      caps: shownCaps,
    },
    seats,
    monthlyAmount: fromScaled(feeOf(plan, seats)),
    isSubscriptionChange,
  };
}

function mayChangePlan({ currentPlan, customer, dormantIds, subscriber }: Shopper): boolean {
  const { subscription, nextPlan, limits, included } = customer;
  // Overrides outlast a plan change, so the plan's terms would not be the customer's.
  if (dormantIds.length > 0 || Object.keys({ ...limits, ...included }).length > 0) return false;
  // A paid plan without a subscription is invoiced elsewhere, and would be paid twice.
  if (subscription === undefined) return currentPlan === null || isFreePlan(currentPlan);
  // The estimate needs a known monthly fee.
  if (subscriber !== undefined && (subscriber.fee === null || subscriber.feeMonths !== 1)) return false;
  // A change during a trial costs nothing, and any change undoes a scheduled one, even if its payment fails.
  return subscription.status === "active" && subscription.cancelAtMs === null && nextPlan === null;
}

/** Whether the plan allows more than its fee includes, without a price for the rest. */
function hasFreeUsage(plan: Plan, feature: string, seats: number): boolean {
  if (ownValue(plan.maxOverage, feature) === 0) return false;
  const includedUnits =
    (ownValue(plan.included, feature) ?? 0) + (ownValue(plan.includedPerSeat, feature) ?? 0) * seats;
  // Clicks pass no gate, and any other feature needs a limit.
  const limit = feature === FEATURE_CLICKS ? null : ownValue(plan.limits, feature);
  return !isPriced(plan, feature) && limit !== undefined && (limit ?? Infinity) > includedUnits;
}

export function offerPack(shopper: Shopper, pack: Pack): Offer | null {
  const { currentPlan, customer } = shopper;
  const isUnlimited =
    ownValue({ ...currentPlan?.limits, ...customer.limits }, pack.feature) === null &&
    ownValue({ ...currentPlan?.maxOverage, ...customer.maxOverage }, pack.feature) === undefined;
  const isUseless = isUnlimited && !isPriced(currentPlan, pack.feature);
  return hasCurrency(shopper, pack.currency) && !isUseless && packError(pack) === null ? { pack } : null;
}

/** What Stripe will about charge for an upgrade now, without taxes or discounts. */
export function estimateUpgrade(
  shopper: Shopper,
  { plan, monthlyAmount }: PlanOffer,
  { startMs, endMs }: { readonly startMs: number; readonly endMs: number },
  nowMs: number,
): string {
  const difference = fromScaled(toScaled(monthlyAmount) - paidFee(shopper));
  return rounded(difference, plan.currency, endMs - nowMs, endMs - startMs);
}

/** A digest of the terms, so that a purchase names exactly what its buyer saw. */
export async function offerId(shopper: Shopper, offer: Offer): Promise<string> {
  // Within a period the prorated charge only falls. A renewal, or another current plan or fee, can raise it.
  const isProrated = "plan" in offer && offer.isSubscriptionChange;
  const basis = isProrated
    ? [shopper.currentPlan?.key, String(paidFee(shopper)), shopper.customer.subscription?.periodEndMs]
    : undefined;
  const sorted = JSON.stringify({ ...offer, basis }, (_name, value: unknown) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
      : value,
  );
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(sorted)));
  return `offer_${Array.from(digest.slice(0, 16), (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}
