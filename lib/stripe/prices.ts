import { Stripe } from "stripe";
import { isZeroPrice, type PriceRule } from "../billing/prices.ts";
import type { Fee } from "../pricing/fields.ts";
import { ownValue } from "../shared/own-value.ts";
import { toMinor } from "./amounts.ts";
import { checked, dataOf, isMissing, StripeSetupError } from "./client.ts";
import { priceErrors } from "./limits.ts";
import type { PriceFacts } from "./price-facts.ts";
import { idOf } from "./reads.ts";
import { type SoldPlan, SUBSCRIBERS_COUNTED_MAX } from "./subscriptions.ts";

/* A plan has one monthly price at Stripe for its fee, and one for each feature that costs money. */

export interface PricedPlan extends SoldPlan {
  readonly name: string;
  readonly isDefault?: true;
  readonly currency?: string;
  readonly fee?: Fee;
  readonly prices?: Readonly<Record<string, PriceRule>>;
}

export interface MeteredFeature {
  readonly key: string;
  readonly name: string;
  readonly stripeEventName?: string;
}

export interface PlanPrice {
  /** Null for the fee. */
  readonly feature: MeteredFeature | null;
  readonly rule: PriceRule;
  readonly meterId: string | undefined;
  /** The newest of the plan's `stripePriceIds` that charges exactly this. */
  readonly priceId: string | undefined;
}

/** What decides the amount that a price charges. Amounts are in minor units. */
interface Charging {
  readonly currency: string;
  readonly meter: string | null;
  readonly amount: string | null;
  readonly perUnits: number | null;
  readonly mode: string | null;
  readonly tiers: readonly (readonly [upTo: number | null, amount: string])[];
}

function chargingOf({ currency = "" }: PricedPlan, { rule, meterId }: Omit<PlanPrice, "priceId">): Charging {
  const none = {
    currency: currency.toLowerCase(),
    meter: meterId ?? null,
    amount: null,
    perUnits: null,
    mode: null,
    tiers: [],
  };
  if (typeof rule === "string") return { ...none, amount: toMinor(rule, currency) };
  if ("perUnits" in rule)
    return {
      ...none,
      amount: toMinor(rule.price, currency),
      perUnits: rule.perUnits === 1 ? null : rule.perUnits,
    };
  // Stripe needs at least two tiers.
  const [first, second] = rule.tiers;
  if (first !== undefined && second === undefined) return { ...none, amount: toMinor(first.price, currency) };
  const tiers = rule.tiers.map(({ upTo, price }) => [upTo, toMinor(price, currency)] as const);
  return { ...none, mode: rule.mode ?? "graduated", tiers };
}

function charges(price: Stripe.Price, wanted: Charging): boolean {
  const { recurring, transform_quantity: packages, tiers = [] } = price;
  const isPlain =
    price.active &&
    recurring?.interval === "month" &&
    recurring.interval_count === 1 &&
    packages?.round !== "down" &&
    tiers.every(({ flat_amount_decimal: flat }) => Number(flat?.toString() ?? 0) === 0);
  const found: Charging = {
    currency: price.currency,
    meter: recurring?.meter ?? null,
    amount: price.unit_amount_decimal?.toString() ?? null,
    perUnits: packages?.divide_by ?? null,
    mode: price.tiers_mode,
    tiers: tiers.map((tier) => [tier.up_to, tier.unit_amount_decimal?.toString() ?? "0"]),
  };
  return isPlain && JSON.stringify(found) === JSON.stringify(wanted);
}

/** The prices that a plan needs, each with its match at Stripe. It reads the newest ids first, until all are matched. */
export async function matchPrices(
  stripe: Stripe,
  plan: PricedPlan,
  features: readonly MeteredFeature[],
  meters: readonly Stripe.Billing.Meter[],
): Promise<PlanPrice[]> {
  const [error] = priceErrors(plan);
  if (error !== undefined) throw new StripeSetupError(`${error.message}. Edit the plan "${plan.key}"`);
  const fee = { feature: null, rule: plan.fee?.amount ?? "0", meterId: undefined, priceId: undefined };
  const metered = features.map((feature) => ({
    feature,
    rule: ownValue(plan.prices, feature.key) ?? "0",
    meterId: meters.find((meter) => meter.event_name === feature.stripeEventName)?.id,
    priceId: undefined,
  }));
  let prices: PlanPrice[] = [fee, ...metered].filter(({ rule }) => !isZeroPrice(rule));
  const isSought = ({ feature, meterId, priceId }: PlanPrice): boolean =>
    priceId === undefined && (feature === null || meterId !== undefined);
  for (const priceId of (plan.stripePriceIds ?? []).toReversed()) {
    if (!prices.some(isSought)) break;
    const price = await findPrice(stripe, priceId);
    prices = prices.map((each) =>
      price !== null && isSought(each) && charges(price, chargingOf(plan, each))
        ? { ...each, priceId }
        : each,
    );
  }
  return prices;
}

/** Whether `known` has every price that the plan needs. Unlike `matchPrices`, it cannot see that one was archived. */
export function coversPlan(
  known: readonly PriceFacts[],
  plan: PricedPlan,
  features: readonly Omit<MeteredFeature, "name">[],
): boolean {
  const keyOf = (rule: PriceRule): string =>
    JSON.stringify(chargingOf(plan, { feature: null, rule, meterId: undefined }));
  const monthly = known.filter(({ currency, months }) => currency === plan.currency && months === 1);
  const has = (wanted: PriceRule, meter: string | null | undefined): boolean =>
    isZeroPrice(wanted) ||
    monthly.some(
      ({ eventName, rule }) => eventName === meter && rule !== null && keyOf(rule) === keyOf(wanted),
    );
  return (
    priceErrors(plan).length === 0 &&
    has(plan.fee?.amount ?? "0", null) &&
    Object.entries(plan.prices ?? {}).every(([feature, rule]) =>
      has(rule, features.find(({ key }) => key === feature)?.stripeEventName),
    )
  );
}

/** Null for a price of another account or mode. */
async function findPrice(stripe: Stripe, id: string): Promise<Stripe.Price | null> {
  try {
    return await checked(stripe.prices.retrieve(id, { expand: ["tiers"] }));
  } catch (thrown) {
    if (isMissing(thrown, "price")) return null;
    throw thrown;
  }
}

/** Such as "the fee, tokens". Empty if every price is matched. */
export function unmatchedIn(prices: readonly PlanPrice[]): string {
  return prices
    .flatMap(({ feature, priceId }) => (priceId === undefined ? (feature?.key ?? "the fee") : []))
    .join(", ");
}

/** A price for a subscription's item. Throws `StripeSetupError` rather than sell one that differs from the plan. */
export function itemsOf(
  plan: PricedPlan,
  prices: readonly PlanPrice[],
  seats: number,
): { price: string; quantity?: number; meterId?: string }[] {
  return prices.map(({ feature, priceId, meterId }) => {
    if (priceId === undefined)
      throw new StripeSetupError(
        `Stripe has no price that matches the plan "${plan.key}" for: ${unmatchedIn(prices)}. Run holdfast stripe-sync`,
      );
    return feature === null ? { price: priceId, quantity: seats } : { price: priceId, meterId };
  });
}

export interface SyncedPrice {
  readonly priceId: string | null;
  readonly action: "none" | "link" | "create";
  /** The price that had the lookup key. Its subscribers keep it. */
  readonly replaces?: { readonly priceId: string; readonly subscribers: number };
}

/** Finds a missing price by its lookup key, or creates it. Stripe's prices cannot change, so a changed one is new. */
export async function syncPrice(
  stripe: Stripe,
  plan: PricedPlan,
  wanted: PlanPrice,
  isDryRun: boolean,
): Promise<SyncedPrice> {
  if (wanted.priceId !== undefined) return { priceId: wanted.priceId, action: "none" };
  const { feature, meterId } = wanted;
  const lookupKey = `holdfast:${plan.key}:${feature === null ? "fee" : `usage:${feature.key}`}`;
  const charging = chargingOf(plan, wanted);
  const [last] = dataOf(await stripe.prices.list({ lookup_keys: [lookupKey], expand: ["data.tiers"] }));
  if (last !== undefined && charges(last, charging)) return { priceId: last.id, action: "link" };
  const replaces = last && { priceId: last.id, subscribers: await countSubscribers(stripe, last.id) };
  if (isDryRun) return { priceId: null, action: "create", replaces };

  const name = feature === null ? plan.name : `${plan.name}: ${feature.name}`;
  const { id: priceId } = await checked(
    stripe.prices.create({
      ...amountParams(charging),
      ...(last === undefined ? { product_data: { name } } : { product: idOf(last.product) }),
      currency: charging.currency,
      recurring: { interval: "month", ...(feature !== null && { usage_type: "metered", meter: meterId }) },
      lookup_key: lookupKey,
      transfer_lookup_key: true,
    }),
  );
  return { priceId, action: "create", replaces };
}

function amountParams({ amount, perUnits, mode, tiers }: Charging): Partial<Stripe.PriceCreateParams> {
  if (amount !== null)
    return {
      unit_amount_decimal: Stripe.Decimal.from(amount),
      ...(perUnits !== null && { transform_quantity: { divide_by: perUnits, round: "up" } }),
    };
  return {
    billing_scheme: "tiered",
    tiers_mode: mode === "volume" ? "volume" : "graduated",
    tiers: tiers.map(([upTo, each]) => ({
      up_to: upTo ?? "inf",
      unit_amount_decimal: Stripe.Decimal.from(each),
    })),
  };
}

async function countSubscribers(stripe: Stripe, price: string): Promise<number> {
  const ids: string[] = [];
  for (let hasMore = true; hasMore && ids.length < SUBSCRIBERS_COUNTED_MAX;) {
    const page = await stripe.subscriptions.list({ price, limit: 100, starting_after: ids.at(-1) });
    ids.push(...dataOf(page).map(({ id }) => id));
    hasMore = page.has_more;
  }
  return ids.length;
}
