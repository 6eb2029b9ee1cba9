import type { Account } from "./account.ts";
import { closeOutUsage, prorationLine } from "./lines.ts";
import type { Item, ItemChange, Line, Metadata, Phase, Price, Subscription } from "./objects.ts";
import { monthsOf, periodAt } from "./periods.ts";
import { isMetered } from "./prices.ts";
import { findOrThrow, Refusal } from "./wire.ts";

/* Changes to a subscription's items, and the invoice lines that those changes produce. */

/** Stripe's limit on the items of one subscription. */
const ITEMS_MAX = 20;

/** Returns the items' prices. Throws a `Refusal` if the items cannot be in the same subscription. */
export function validateItemPrices(
  account: Account,
  items: readonly ItemChange[],
  allowsMixedIntervals: boolean,
): Price[] {
  const prices = items.map(({ price }) => findOrThrow(account.prices, "price", price));
  const distinct = (read: (price: Price) => unknown): number => new Set(prices.map(read)).size;
  if (prices.length === 0 || prices.length > ITEMS_MAX)
    throw new Refusal(`A subscription needs 1 to ${ITEMS_MAX} items`);
  if (prices.some((price, index) => isMetered(price) && items[index]?.quantity !== undefined))
    throw new Refusal("A metered price cannot have a quantity");
  if (distinct(({ id }) => id) < prices.length) throw new Refusal("Two items cannot have the same price");
  if (distinct(({ currency }) => currency) > 1) throw new Refusal("All prices must have the same currency");
  if (!allowsMixedIntervals && distinct(({ recurring }) => monthsOf(recurring)) > 1)
    throw new Refusal("In Checkout and in classic billing mode, all prices must have the same interval");
  if (
    !account.readings.allowsTwoPricesOnMeter &&
    distinct(({ id, recurring }) => recurring.meter ?? id) < prices.length
  )
    throw new Refusal("Two items cannot have the same meter");
  return prices;
}

function changedItem(account: Account, subscription: Subscription, change: ItemChange, old?: Item): Item {
  const price = findOrThrow(account.prices, "price", change.price ?? old?.price.id);
  const isSamePrice = old?.price.id === price.id;
  if (old && isSamePrice && (change.quantity ?? old.quantity) === old.quantity) return old;
  if (price.currency !== subscription.currency)
    throw new Refusal(`The price ${price.id} is not in the subscription's currency`);
  if (old && isMetered(old.price) !== isMetered(price))
    throw new Refusal("An item cannot change between a licensed and a metered price");
  const keepsPeriod = old !== undefined && monthsOf(old.price.recurring) === monthsOf(price.recurring);
  const period = periodAt(subscription.billing_cycle_anchor, price.recurring, account.now());
  const joinsPeriod =
    account.readings.addedItemStartsWithPeriod && !isMetered(price) && subscription.status === "active";
  const start = joinsPeriod ? period.start : account.now();
  return {
    id: old?.id ?? account.id("si"),
    object: "subscription_item",
    price,
    // As at Stripe, a new price resets the quantity.
    quantity: change.quantity ?? (isMetered(price) ? undefined : 1),
    discounts: [],
    current_period_start: keepsPeriod ? old.current_period_start : start,
    current_period_end: keepsPeriod ? old.current_period_end : period.end,
  };
}

export const phaseItems = (items: readonly Item[]): Phase["items"] =>
  items.map(({ price, quantity }) => ({ price: price.id, quantity, discounts: [] }));

/**
 * Returns the items that result from `changes`, without modifying the subscription. An unchanged item is returned as
 * the same object.
 */
export function applyItemChanges(
  account: Account,
  subscription: Subscription,
  changes: readonly ItemChange[],
): Item[] {
  const items = [...subscription.items.data];
  for (const change of changes) {
    const old =
      change.id === undefined && !change.deleted
        ? undefined
        : findOrThrow(items, "subscription item", change.id);
    const replacement = change.deleted ? [] : [changedItem(account, subscription, change, old)];
    items.splice(old ? items.indexOf(old) : items.length, 1, ...replacement);
  }
  validateItemPrices(account, phaseItems(items), subscription.billing_mode.type === "flexible");
  return items;
}

/**
 * Returns the invoice lines for replacing the `removed` items with the `added` items now. It also marks the removed
 * items' usage so far as billed.
 */
export function itemSwapLines(
  account: Account,
  subscription: Subscription,
  removed: readonly Item[],
  added: readonly Item[],
  prorationDate: number = account.now(),
): Line[] {
  const lines = removed.flatMap((item) => {
    if (!isMetered(item.price)) return prorationLine(account, subscription, item, "Unused", prorationDate);
    const usage = closeOutUsage(account, subscription, item);
    return subscription.billing_mode.type === "classic" ? [] : usage;
  });
  for (const item of added) {
    const before = removed.find(
      ({ price }) => price.recurring.meter === item.price.recurring.meter,
    )?.internal;
    if (isMetered(item.price))
      item.internal = {
        since: account.now(),
        billed: before?.billed ?? new Set(),
        isRepriced: before !== undefined,
      };
    else lines.push(prorationLine(account, subscription, item, "Remaining", prorationDate));
  }
  return subscription.status === "trialing" ? [] : lines;
}

export const withoutItems = (items: readonly Item[], others: readonly Item[]): Item[] =>
  items.filter((item) => !others.includes(item));

/** Merges `changes` into the metadata. An empty value removes its key. */
export function mergeMetadata(current: Metadata, changes: Metadata = {}): Metadata {
  return Object.fromEntries(Object.entries({ ...current, ...changes }).filter(([, value]) => value !== ""));
}

/**
 * Sets a subscription's items and metadata. As at Stripe, a change at `now` that no schedule makes splits the current
 * phase, so that the first phase is then in the past. Later phases are unchanged.
 */
export function applyItems(
  subscription: Subscription,
  items: Item[],
  metadata?: Metadata,
  now?: number,
): void {
  const { schedule } = subscription;
  const isChanged = JSON.stringify(phaseItems(items)) !== JSON.stringify(phaseItems(subscription.items.data));
  subscription.items = { data: items };
  subscription.metadata = mergeMetadata(subscription.metadata, metadata);
  const phase = schedule?.phases.find(({ start_date: start }) => start === schedule.current_phase.start_date);
  if (!schedule || !phase) return;
  if (isChanged && now !== undefined && now > phase.start_date) {
    schedule.phases.splice(schedule.phases.indexOf(phase), 0, { ...phase, end_date: now });
    phase.start_date = now;
    schedule.current_phase = { start_date: now, end_date: phase.end_date };
  }
  phase.items = phaseItems(items);
}
