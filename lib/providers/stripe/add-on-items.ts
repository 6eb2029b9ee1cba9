import type { Stripe } from "stripe";
import type { AddOns } from "../../rules/pricing/add-ons.ts";
import type { Item } from "../../rules/subscriptions/renewal.ts";
import type { ItemSwap } from "./changes.ts";
import { addOnsOf, type SoldPlan } from "./subscriptions.ts";

/* An add-on is one licensed item of a subscription, with the count as its quantity. */

/** The subscription's items that have one of an add-on's prices. */
export function itemsOfAddOn(
  { items }: Stripe.Subscription,
  { stripePriceIds = [] }: SoldPlan,
): Stripe.SubscriptionItem[] {
  return items.data.filter(({ price }) => stripePriceIds.includes(price.id) && !price.recurring?.meter);
}

export function isAddOnPrice(addOns: readonly SoldPlan[], priceId: string): boolean {
  return addOns.some(({ stripePriceIds }) => stripePriceIds?.includes(priceId));
}

export function countsOfItems(items: readonly Item[], addOns: readonly SoldPlan[]): AddOns {
  return addOnsOf(
    items.map(({ price: priceId, quantity = null }) => ({ priceId, quantity })),
    addOns,
  );
}

/** Returns the swaps after which the subscription's add-ons have exactly these items. Without `items`, they stay. */
export function addOnSwaps(
  subscription: Stripe.Subscription,
  addOns: readonly SoldPlan[],
  items: readonly Item[] | undefined,
): ItemSwap[] {
  if (items === undefined) return [];
  return addOns.map((addOn) => ({
    own: itemsOfAddOn(subscription, addOn),
    items: items.filter(({ price }) => addOn.stripePriceIds?.includes(price)),
  }));
}
