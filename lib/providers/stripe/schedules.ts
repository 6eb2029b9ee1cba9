import type { Stripe } from "stripe";
import { isAddOnPrice } from "./add-on-items.ts";
import { buildItemChange, type Item, paidUntil } from "./changes.ts";
import { requireOkResponse } from "./client.ts";
import { expandedObject, idOf } from "./expandable.ts";
import type { SoldPlan } from "./subscriptions.ts";

/*
 * Changing a subscription removes (releases) its Stripe schedule. This module finds out which scheduled changes would
 * be lost.
 */

/**
 * The classification of a Stripe subscription schedule.
 * - `removable`: it has no change that needs to be kept.
 * - `move`: it switches to other prices of the same plan at the end of the billing period.
 * - `other`: it has changes that Holdfast could not recreate after removing the schedule.
 */
export type ScheduleContent =
  | { readonly kind: "removable" | "other" }
  | { readonly kind: "move"; readonly items: Item[] };

/**
 * Classifies the subscription's schedule, which must be expanded. A scheduled change of plan or seats is removable,
 * because the customer may undo it. So is the removal of an add-on.
 */
export async function classifySchedule(
  stripe: Stripe,
  subscription: Stripe.Subscription,
  {
    priceIds,
    addOns,
    isPlanChange,
  }: {
    readonly priceIds: readonly string[];
    readonly addOns: readonly SoldPlan[];
    readonly isPlanChange: boolean;
  },
): Promise<ScheduleContent> {
  const schedule = expandedObject(subscription.schedule);
  const [current, next, ...later] =
    schedule?.phases.filter(({ end_date: end }) => end >= (schedule.current_phase?.end_date ?? 0)) ?? [];
  if (current === undefined || next === undefined || (isPlanChange && later.length === 0))
    return { kind: "removable" };
  if (later.length > 0 || JSON.stringify(current.discounts) !== JSON.stringify(next.discounts))
    return { kind: "other" };

  const after = next.items.map(({ price }) => idOf(price));
  const before = subscription.items.data
    .map(({ price }) => price.id)
    .filter((id) => after.includes(id) || !isAddOnPrice(addOns, id));
  if (before.toSorted().join() === after.toSorted().join()) return { kind: "removable" };
  const items = await readPhaseItems(stripe, next, priceIds);
  const move = buildItemChange(subscription, items, priceIds);
  const others = before.filter((id) => !move.own.some(({ price }) => price.id === id));
  const isRepeatable =
    schedule?.end_behavior === "release" &&
    next.start_date === paidUntil(move) &&
    after.length === items.length + others.length &&
    others.every((id) => after.includes(id));
  return isRepeatable ? { kind: "move", items } : { kind: "other" };
}

/** Returns a phase's items that have one of these prices, without their quantities. */
export async function readPhaseItems(
  stripe: Stripe,
  phase: Stripe.SubscriptionSchedule.Phase,
  priceIds: readonly string[],
): Promise<Item[]> {
  const items: Item[] = [];
  for (const price of phase.items.map((item) => idOf(item.price)).filter((id) => priceIds.includes(id)))
    items.push({
      price,
      meterId: (await requireOkResponse(stripe.prices.retrieve(price))).recurring?.meter ?? undefined,
    });
  return items;
}

export function withSeats(items: readonly Item[], seats: number): Item[] {
  return items.map((item) => (item.meterId === undefined ? { ...item, quantity: seats } : item));
}
