import type { Stripe } from "stripe";
import { requireListData } from "./client.ts";
import { readAll } from "./invoice-reads.ts";
import { isMadeBySync } from "./prices.ts";

/** Removes the ids that `objects` have in any field, so that no place of a price can be overlooked. */
export function withoutMentioned(ids: readonly string[], objects: readonly object[]): string[] {
  const text = JSON.stringify(objects);
  return ids.filter((id) => !text.includes(JSON.stringify(id)));
}

/**
 * Removes the prices that the seller made, and those of an open Checkout Session, a subscription or an unpaid invoice.
 * It reads in that order, which a purchase also follows, so that one which advances meanwhile is still found.
 */
export async function withoutPayable(
  stripe: Stripe,
  planKey: string,
  ids: readonly string[],
): Promise<string[]> {
  const offered: Stripe.LineItem[] = [];
  for (const { id, mode } of await readAll((page) =>
    stripe.checkout.sessions.list({ status: "open", ...page }),
  ))
    if (mode === "subscription")
      offered.push(...(await readAll((page) => stripe.checkout.sessions.listLineItems(id, page))));
  let unused: string[] = [];
  for (const price of withoutMentioned(ids, offered)) {
    if (!(await isMadeBySync(stripe, planKey, price))) continue;
    if (requireListData(await stripe.subscriptions.list({ price, limit: 1 })).length === 0)
      unused.push(price);
  }
  // An unpaid invoice is a debt only if a plan lists a price of its subscription, which may have ended.
  const expand = ["data.parent.subscription_details.subscription"];
  for (const status of ["draft", "open"] as const)
    unused = withoutMentioned(
      unused,
      await readAll((page) => stripe.invoices.list({ status, expand, ...page })),
    );
  return unused;
}
