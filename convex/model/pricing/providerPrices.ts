import type { Infer } from "convex/values";
import { KEY_PATTERN } from "../../../lib/rules/billing/features";
import { hasCents, priceFromNumber } from "../../../lib/rules/billing/money";
import { isZeroPrice } from "../../../lib/rules/billing/prices";
import { findFeaturePrice } from "../../../lib/rules/pricing/line-price";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import type { entitlementsValidator } from "../../tables/validators";
import { hasSamePrices, lastRowBefore } from "../catalog/history";
import { queueCustomerRollup } from "../records/customerIndex";

/**
 * The key under which the provider's prices for one customer and plan are stored in the price history. It does not use
 * the billing agreement id, because the provider can report prices before the agreement is known.
 */
export const providerSubject = (account: Doc<"accounts">, planKey: string): string =>
  `customer ${account.customerId} ${planKey}`;

/**
 * Records the prices that the provider reported. Kinde gives them in cents without a currency, so nothing is recorded
 * unless `HOLDFAST_CURRENCY` is set. Returns whether these are the first prices of the customer's plan.
 */
export async function recordProviderPrices(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { planKey, entitlements }: { planKey: string | null; entitlements: Infer<typeof entitlementsValidator> },
  nowMs: number,
): Promise<boolean> {
  const currency = process.env.HOLDFAST_CURRENCY ?? "";
  if (planKey === null || account.customerId === null || !hasCents(currency)) return false;
  const prices = entitlements.flatMap(({ featureKey, unitCents }) => {
    // Record no price for a feature that has several, which means tiered pricing or two overlapping plans.
    const isAmbiguous = entitlements.some(
      (other) => other.featureKey === featureKey && other.unitCents !== unitCents,
    );
    const price = unitCents === undefined || isAmbiguous ? null : priceFromNumber(unitCents, 2);
    return price === null || !KEY_PATTERN.test(featureKey) ? [] : [[featureKey, price] as const];
  });
  const terms = { planKey, currency, prices: Object.fromEntries(prices) };
  const subject = providerSubject(account, planKey);
  const newest = await lastRowBefore(ctx, subject, Number.MAX_SAFE_INTEGER);
  if (newest !== null && hasSamePrices(newest, terms)) return false;
  await ctx.db.insert("priceTerms", { subject, fromMs: Math.max(nowMs, newest?.fromMs ?? 0), ...terms });
  await queueCustomerRollup(ctx, account._id);
  return newest === null;
}

/** Whether the provider charges for a feature on this plan. Undefined until the plan's prices have been recorded. */
export async function isPricedAtProvider(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
  planKey: string,
  feature: string,
): Promise<boolean | undefined> {
  const row = await lastRowBefore(ctx, providerSubject(account, planKey), Number.MAX_SAFE_INTEGER);
  const price = findFeaturePrice(row, feature);
  return price === null ? undefined : !isZeroPrice(price.rule);
}
