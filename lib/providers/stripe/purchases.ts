import { type Infer, v } from "convex/values";
import { fromMinorUnits } from "./amounts.ts";
import { type Pack, packValidator } from "./packs.ts";

/* A pack is sold through a Checkout Session that carries its terms, so a later edit of the pack changes no purchase. */

const termsValidator = packValidator
  .pick("feature", "units", "expiresAfterDays")
  .extend({ accountId: v.string() });
type PurchaseTerms = Infer<typeof termsValidator>;

export const purchaseValidator = termsValidator.extend({
  isPaid: v.boolean(),
  currency: v.string(),
  /** In minor units: what was paid, and how much of it is refunded or withdrawn by a dispute. */
  paidMinor: v.number(),
  returnedMinor: v.number(),
  /** The tax in `paidMinor`. */
  taxMinor: v.optional(v.number()),
  /** The invoice that Checkout created, with the setting `invoicePacks`. */
  invoiceId: v.optional(v.string()),
});
export type Purchase = Infer<typeof purchaseValidator>;

export function metadataOf(accountId: string, pack: Pack): Record<string, string> {
  return {
    holdfast_account: accountId,
    holdfast_pack: pack.key,
    holdfast_feature: pack.feature,
    holdfast_units: String(pack.units),
    ...(pack.expiresAfterDays !== undefined && {
      holdfast_expires_after_days: String(pack.expiresAfterDays),
    }),
  };
}

/** Parses a pack purchase from a Checkout Session's metadata. Returns null if the session does not sell a pack. */
export function parsePurchaseTerms(metadata: Readonly<Record<string, string>> | null): PurchaseTerms | null {
  const {
    holdfast_account: accountId,
    holdfast_feature: feature,
    holdfast_units: units,
    holdfast_expires_after_days: days,
  } = metadata ?? {};
  if (accountId === undefined || feature === undefined || units === undefined) return null;
  return {
    accountId,
    feature,
    units: Number(units),
    expiresAfterDays: days === undefined ? undefined : Number(days),
  };
}

/** `count` times `part / whole`, rounded half up. */
export function shareOf(count: number, part: number, whole: number): number {
  return Number((2n * BigInt(count) * BigInt(part) + BigInt(whole)) / (2n * BigInt(whole)));
}

/**
 * Returns the purchased units that remain paid for after refunds and disputes. The result depends only on totals, so
 * the order of refunds does not matter.
 */
export function keptUnitsOf(purchase: Purchase): number {
  const { units, paidMinor } = purchase;
  return paidMinor === 0 ? units : units - shareOf(units, returnedSaleOf(purchase), paidMinor);
}

/** The part of `paidMinor` that undoes the sale. Stripe does not say what a refund is for, so one of exactly the tax is tax. */
function returnedSaleOf({ paidMinor, returnedMinor, taxMinor = 0 }: Purchase): number {
  return returnedMinor === taxMinor ? 0 : Math.min(returnedMinor, paidMinor);
}

/**
 * The revenue from a pack. `amount` is what was paid, after discounts and excluding tax. `netAmount` also deducts
 * refunds and disputes.
 */
export const packRevenueValidator = v.object({
  currency: v.string(),
  amount: v.string(),
  netAmount: v.string(),
});

export function packRevenueOf(purchase: Purchase): Infer<typeof packRevenueValidator> {
  const { currency, paidMinor, taxMinor = 0 } = purchase;
  const returnedMinor = returnedSaleOf(purchase);
  const minor = Math.max(0, paidMinor - taxMinor);
  const netMinor = returnedMinor >= paidMinor ? 0 : shareOf(minor, paidMinor - returnedMinor, paidMinor);
  return { currency, amount: fromMinorUnits(minor, currency), netAmount: fromMinorUnits(netMinor, currency) };
}
