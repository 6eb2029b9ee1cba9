import type { Stripe } from "stripe";
import { requireListData } from "./client.ts";

/** The pages of 100 subscriptions that one request has time to read. */
const PAGES_MAX = 5;

/** Counts the running subscriptions to one of `priceIds` that have no automatic tax. */
export async function countUntaxedSubscriptions(
  stripe: Stripe,
  priceIds: ReadonlySet<string>,
): Promise<{ count: number; isPartial: boolean }> {
  const read: Stripe.Subscription[] = [];
  let isPartial = true;
  for (let pages = 0; isPartial && pages < PAGES_MAX; pages += 1) {
    const query = { automatic_tax: { enabled: false }, limit: 100, starting_after: read.at(-1)?.id };
    const page = await stripe.subscriptions.list(query);
    read.push(...requireListData(page));
    isPartial = page.has_more;
  }
  const untaxed = read.filter(
    ({ status, items }) =>
      status !== "incomplete_expired" && items.data.some(({ price }) => priceIds.has(price.id)),
  );
  return { count: untaxed.length, isPartial };
}
