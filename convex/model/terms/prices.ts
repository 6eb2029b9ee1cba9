import type { Infer } from "convex/values";
import { KEY_PATTERN } from "../../../lib/billing/features";
import { hasCents, type Price, priceFromNumber } from "../../../lib/billing/money";
import { isAtProvider } from "../../../lib/billing/provider";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import type { entitlementsValidator } from "../../tables/validators";
import { markChanged } from "../records/customerIndex";

/*
 * The price history of agreements. It has its own table because every click and settlement reads the agreement's row,
 * and because the provider may report a plan's prices before the agreement. There are three kinds of subject.
 */

/** What the provider charges one customer under one plan. */
const providerSubject = (account: Doc<"accounts">, planKey: string): string =>
  `customer ${account.customerId} ${planKey}`;
/** Which local plan an account is on. */
export const accountSubject = (accountId: string): string => `account ${accountId}`;
/** What a local plan charges, so that a price change is one write however many customers it has. */
export const planSubject = (planKey: string): string => `plan ${planKey}`;

type Reader = Pick<QueryCtx, "db">;
type Terms = Pick<Doc<"priceTerms">, "planKey" | "currency" | "prices">;

/** Appends terms unless they are already current. Returns whether they were new. */
export async function recordTerms(
  ctx: MutationCtx,
  subject: string,
  terms: Terms,
  nowMs: number,
): Promise<boolean> {
  const current = await termsBefore(ctx, subject, Number.MAX_SAFE_INTEGER);
  if (current !== null && fingerprint(current) === fingerprint(terms)) return false;
  await ctx.db.insert("priceTerms", { subject, fromMs: Math.max(nowMs, current?.fromMs ?? 0), ...terms });
  return true;
}

/** Kinde states prices in cents and names no currency, so without `HOLDFAST_CURRENCY` they are unknown. */
export async function recordProviderPrices(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { planKey, entitlements }: { planKey: string | null; entitlements: Infer<typeof entitlementsValidator> },
  nowMs: number,
): Promise<void> {
  const currency = process.env.HOLDFAST_CURRENCY ?? "";
  if (planKey === null || account.customerId === null || !hasCents(currency)) return;
  const prices = entitlements.flatMap(({ featureKey, unitCents }) => {
    // Several prices for one feature mean tiers, or two overlapping plans.
    const isAmbiguous = entitlements.some(
      (other) => other.featureKey === featureKey && other.unitCents !== unitCents,
    );
    const price = unitCents === undefined || isAmbiguous ? null : priceFromNumber(unitCents, 2);
    return price === null || !KEY_PATTERN.test(featureKey) ? [] : [[featureKey, price] as const];
  });
  const terms = { planKey, currency, prices: Object.fromEntries(prices) };
  if (await recordTerms(ctx, providerSubject(account, planKey), terms, nowMs))
    await markChanged(ctx, account._id);
}

/** The last plan of a meter. */
export async function lastPlanOf(
  ctx: Reader,
  account: Doc<"accounts">,
  agreement: Doc<"agreements"> | null,
  meter: Doc<"meters">,
): Promise<string | null> {
  const terms = isAtProvider(account)
    ? agreement
    : await termsBefore(ctx, accountSubject(account._id), meter.cycleEndMs);
  return terms?.planKey ?? null;
}

/**
 * A plan's last price before the meter's cycle ended, or before the provider's agreement did. `isFree`: there was no
 * local plan, or one without any prices.
 */
export async function priceOf(
  ctx: Reader,
  account: Doc<"accounts">,
  agreement: Doc<"agreements"> | null,
  { feature, cycleEndMs }: Doc<"meters">,
  planKey: string | null,
): Promise<{ price: Price | null; isFree: boolean }> {
  const isLocal = !isAtProvider(account);
  if (planKey === null) return { price: null, isFree: isLocal };
  const terms = isLocal
    ? await termsBefore(ctx, planSubject(planKey), cycleEndMs)
    : await termsBefore(
        ctx,
        providerSubject(account, planKey),
        Math.min(cycleEndMs, agreement?.untilMs ?? Infinity),
      );
  const { currency, prices = {} } = terms ?? {};
  const unitPrice = Object.hasOwn(prices, feature) ? prices[feature] : undefined;
  return {
    price: unitPrice === undefined || currency === undefined ? null : { unitPrice, currency },
    isFree: isLocal && Object.keys(prices).length === 0,
  };
}

function termsBefore(ctx: Reader, subject: string, endMs: number): Promise<Doc<"priceTerms"> | null> {
  return ctx.db
    .query("priceTerms")
    .withIndex("by_subject", (q) => q.eq("subject", subject).lt("fromMs", endMs))
    .order("desc")
    .first();
}

function fingerprint({ planKey, currency, prices = {} }: Terms): string {
  return JSON.stringify([planKey, currency, Object.entries(prices).map(String).toSorted()]);
}
