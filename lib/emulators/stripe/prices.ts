import type { Account } from "./account.ts";
import type { Price } from "./objects.ts";
import type { PriceParams } from "./params.ts";
import { findOrThrow, Refusal } from "./wire.ts";

/*
 * Prices and their arithmetic. Holdfast's own pricing code is tested against this module, so the two must share no
 * code.
 */

const DECIMALS = 12;
/**
 * The minimum payment, in minor units. Stripe's minimum depends on the account's settlement currency. The emulator uses
 * 50 for every currency, which is $0.50 in USD.
 */
export const PAYMENT_CENTS_MIN = 50;

export const isMetered = ({ recurring }: Price): boolean => recurring.usage_type === "metered";
export const productNameOf = (price: Price): string => price.internal?.name ?? price.product;
export const sumOfAmounts = (rows: readonly { amount: number }[]): number =>
  rows.reduce((sum, { amount }) => sum + amount, 0);
export const percentOf = (amount: number, percent: number): number => Math.round((amount * percent) / 100);

export function createPrice(account: Account, params: PriceParams): Price {
  const { recurring, tiers, lookup_key: lookupKey = null } = params;
  const amount = params.unit_amount_decimal ?? params.unit_amount?.toString() ?? null;
  if ((amount === null) === (tiers === undefined))
    throw new Refusal("A price needs either a unit amount or tiers");
  if (tiers && (tiers.at(-1)?.up_to !== "inf" || !params.tiers_mode || params.transform_quantity))
    throw new Refusal("Tiers need tiers_mode and a last tier up to inf, and exclude transform_quantity");
  if (recurring?.usage_type === "metered") findOrThrow(account.meters, "meter", recurring.meter);
  const holder = account.prices.find((other) => lookupKey !== null && other.lookup_key === lookupKey);
  if (holder && !params.transfer_lookup_key)
    throw new Refusal(`The price ${holder.id} already uses that lookup key`);
  if (holder) holder.lookup_key = null;
  const price: Price = {
    id: account.id("price"),
    object: "price",
    active: true,
    billing_scheme: tiers ? "tiered" : "per_unit",
    currency: params.currency,
    product: params.product ?? account.id("prod"),
    lookup_key: lookupKey,
    metadata: params.metadata ?? {},
    recurring: { interval: "month", interval_count: 1, usage_type: "licensed", meter: null, ...recurring },
    unit_amount: /^\d+$/.test(amount ?? "") ? Number(amount) : null,
    unit_amount_decimal: amount,
    transform_quantity: params.transform_quantity ?? null,
    tiers_mode: params.tiers_mode ?? null,
    tiers: tiers?.map((tier) => ({
      unit_amount_decimal: null,
      flat_amount_decimal: null,
      ...tier,
      up_to: tier.up_to === "inf" ? null : tier.up_to,
    })),
    internal:
      params.product_data ?? account.prices.find(({ product }) => product === params.product)?.internal,
  };
  account.prices.push(price);
  return price;
}

/** Reads or renames a product. Products are not stored separately: a product is only the name that its prices share. */
export function readOrRenameProduct({ prices }: Account, { name }: { name?: string }, id: string): object {
  const own = prices.filter(({ product }) => product === id);
  if (own[0] === undefined) throw new Refusal(`No such product: '${id}'`, "resource_missing");
  if (name !== undefined) for (const price of own) price.internal = { name };
  return { id, object: "product", name: productNameOf(own[0]) };
}

export function createOneTimePrice(
  account: Account,
  amount: number,
  currency: string,
): { price: string; product: string } {
  const price = createPrice(account, { currency, unit_amount: amount });
  account.prices.pop();
  account.oneTimePrices.push({ ...price, active: false, recurring: null });
  return { price: price.id, product: price.product };
}

function scaled(decimal: string | null): bigint {
  const [whole = "", fraction = ""] = (decimal ?? "0").split(".");
  return BigInt(whole + fraction.padEnd(DECIMALS, "0"));
}

export function billedQuantityOf({ transform_quantity: packages }: Price, units: number): number {
  return packages === null
    ? units
    : Math[packages.round === "up" ? "ceil" : "floor"](units / packages.divide_by);
}

/**
 * Computes the cost of a number of units. Returns one amount, or one for each graduated tier that is reached. Each
 * amount is prorated by the fraction `share / of`, and then rounded to a whole minor unit.
 */
export function priceUnits(
  price: Price,
  units: number,
  share = 1,
  of = 1,
): { units: number; amount: number }[] {
  const divisor = scaled("1") * BigInt(of);
  const part = (
    count: number,
    each: string | null,
    flat: string | null = null,
  ): { units: number; amount: number } => {
    const exact = (BigInt(billedQuantityOf(price, count)) * scaled(each) + scaled(flat)) * BigInt(share);
    return { units: count, amount: Number((2n * exact + divisor) / (2n * divisor)) };
  };
  if (price.tiers === undefined) return [part(units, price.unit_amount_decimal)];
  const reached = price.tiers.slice(
    0,
    price.tiers.findIndex(({ up_to: upTo }) => units <= (upTo ?? Infinity)) + 1,
  );
  return (price.tiers_mode === "volume" ? reached.slice(-1) : reached).map((tier, index, tiers) =>
    part(
      Math.min(units, tier.up_to ?? Infinity) - (tiers[index - 1]?.up_to ?? 0),
      tier.unit_amount_decimal,
      tier.flat_amount_decimal,
    ),
  );
}
