import { v } from "convex/values";
import {
  type PricedItem,
  type PriceFacts,
  priceFactsValidator,
} from "../../../lib/providers/stripe/price-facts";
import type { Subscription } from "../../../lib/providers/stripe/subscriptions";
import { hasAllPlanPrices, type PricedPlan } from "../../../lib/providers/stripe/plan-prices";
import { internal } from "../../_generated/api";
import { type ActionCtx, internalMutation, internalQuery, type QueryCtx } from "../../_generated/server";

export const experimental_reuseContext = true;

/** The prices that have been read from Stripe. */

export function findStripePrice(ctx: Pick<QueryCtx, "db">, priceId: string): Promise<PriceFacts | null> {
  return ctx.db
    .query("stripePrices")
    .withIndex("by_price", (q) => q.eq("priceId", priceId))
    .unique();
}

/**
 * Whether Stripe is known to lack one of the plan's prices. Returns false if one of the plan's Stripe price ids has not
 * been read yet, because it could be the price in question.
 */
export async function needsStripePriceSync(
  ctx: Pick<QueryCtx, "db">,
  plan: PricedPlan,
  features: Parameters<typeof hasAllPlanPrices>[2],
): Promise<boolean> {
  const known: PriceFacts[] = [];
  for (const id of (plan.stripePriceIds ?? []).toReversed()) {
    const price = await findStripePrice(ctx, id);
    if (price === null) return false;
    known.push(price);
    if (hasAllPlanPrices(known, plan, features)) return false;
  }
  return true;
}

export async function storeNewPrices(
  ctx: ActionCtx,
  ids: readonly string[],
  read: (id: string) => Promise<PriceFacts>,
): Promise<void> {
  if (ids.length === 0) return;
  const { prices } = internal.model.stripe;
  for (const id of await ctx.runQuery(prices.unread, { ids: [...new Set(ids)] }))
    await ctx.runMutation(prices.store, await read(id));
}

export const unread = internalQuery({
  args: { ids: v.array(v.string()) },
  returns: v.array(v.string()),
  handler: async (ctx, { ids }): Promise<string[]> => {
    const stored = await Promise.all(ids.map((id) => findStripePrice(ctx, id)));
    return ids.filter((_, index) => stored[index] === null);
  },
});

export const store = internalMutation({
  args: priceFactsValidator.fields,
  returns: v.null(),
  handler: async (ctx, price): Promise<null> => {
    if ((await findStripePrice(ctx, price.priceId)) === null) await ctx.db.insert("stripePrices", price);
    return null;
  },
});

/** Adds its price to each item. Returns null if a price has not been read from Stripe yet. */
export async function findPricedItems(
  ctx: Pick<QueryCtx, "db">,
  items: Subscription["items"],
): Promise<PricedItem[] | null> {
  const priced: PricedItem[] = [];
  for (const { priceId, quantity } of items) {
    const price = await findStripePrice(ctx, priceId);
    if (price === null) return null;
    priced.push({ ...price, quantity });
  }
  return priced;
}
