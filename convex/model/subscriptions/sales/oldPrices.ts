import { v } from "convex/values";
import type { Stripe } from "stripe";
import { withoutMentioned, withoutPayable } from "../../../../lib/providers/stripe/payable-prices";
import type { PricedPlan } from "../../../../lib/providers/stripe/plan-prices";
import { internal } from "../../../_generated/api";
import { type ActionCtx, internalQuery } from "../../../_generated/server";
import { nextCursor } from "../../../lib/lookups";

export const experimental_reuseContext = true;

/** The search takes many reads, so it runs only for a plan that nears its maximum of 200 prices. */
const SEARCH_FROM_PRICES = 150;
/** A purchase that is in progress may have chosen one of the newest prices, and stored it nowhere yet. */
const NEWEST_KEPT = 50;
/** A row has a few KiB, so a page stays far below a query's limits. */
const ROWS_PER_PAGE = 200;

/** Returns the plan's prices that a sync made and that nobody can still pay. `currentIds` are those on sale. */
export async function findUnusedPrices(
  ctx: ActionCtx,
  stripe: Stripe,
  { key, stripePriceIds: listed = [] }: PricedPlan,
  currentIds: readonly string[],
): Promise<string[]> {
  if (listed.length < SEARCH_FROM_PRICES || currentIds.every((id) => listed.includes(id))) return [];
  let ids = listed.slice(0, -NEWEST_KEPT).filter((id) => !currentIds.includes(id));
  // Read the stored changes first, because one can start during the search, and Stripe then has its prices.
  let cursor: string | null = null;
  do
    ({ ids, cursor } = await ctx.runQuery(internal.model.subscriptions.sales.oldPrices.unstored, {
      ids,
      cursor,
    }));
  while (cursor !== null && ids.length > 0);
  return await withoutPayable(stripe, key, ids);
}

/** Removes the ids that a page of customers has in a subscription, its next phase, or a change that waits. */
export const unstored = internalQuery({
  args: { ids: v.array(v.string()), cursor: v.nullable(v.string()) },
  returns: v.object({ ids: v.array(v.string()), cursor: v.nullable(v.string()) }),
  handler: async (ctx, { ids, cursor }): Promise<{ ids: string[]; cursor: string | null }> => {
    const page = await ctx.db.query("stripeReads").paginate({ numItems: ROWS_PER_PAGE, cursor });
    return { ids: withoutMentioned(ids, page.page), cursor: nextCursor(page) };
  },
});
