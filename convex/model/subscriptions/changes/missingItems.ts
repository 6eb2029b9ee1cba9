import type { Stripe } from "stripe";
import { must } from "../../../../lib/shared/assert";
import { addOnItemsOfPhase, addOnSwaps, isAddOnPrice } from "../../../../lib/providers/stripe/add-on-items";
import {
  addMeteredItems,
  changeAtPeriodEnd,
  hasExpectedInterval,
  type Item,
  itemOf,
  paidUntil,
} from "../../../../lib/providers/stripe/changes";
import { requireOkResponse, listActiveMeters } from "../../../../lib/providers/stripe/client";
import { priceIntervalMonths } from "../../../../lib/providers/stripe/price-reads";
import { expandedObject, idOf } from "../../../../lib/providers/stripe/expandable";
import { withSeats } from "../../../../lib/providers/stripe/schedules";
import { internal } from "../../../_generated/api";
import {
  buildPlanChange,
  checkSubscriptionChangeable,
  type CurrentSubscription,
  readCurrentSubscription,
} from "./current";
import { subscriptionItemsOfPlan } from "../sales/items";
import type { Buyer } from "../sales/buyer";
import { type Ctx, loadBuyer, refreshBuyer } from "../sales/checkout";

/*
 * Repairs that are made when subscribers are moved to their plan's current prices. They apply even to a subscriber
 * whose prices cannot be replaced.
 */

/**
 * Adds a subscription item for each feature that the customer's plan already charges for, but the subscription lacks.
 * Without the item, Stripe would never invoice that feature's usage.
 */
export async function addMissingItems(
  ctx: Ctx,
  stripe: Stripe,
  buyer: Buyer,
  items: readonly Item[],
  isDryRun: boolean,
): Promise<{ current: CurrentSubscription; added: Item[] }> {
  const current = await readCurrentSubscription(stripe, buyer);
  const { subscription } = current;
  const missing = items.filter(
    ({ meterId }) =>
      meterId !== undefined &&
      !subscription.items.data.some(({ price }) => price.recurring?.meter === meterId),
  );
  const isChanging = subscription.pending_update !== null || buyer.subscriber?.isBeforeSwap;
  const isOtherCurrency = current.plan.currency?.toLowerCase() !== subscription.currency;
  if (
    missing.length === 0 ||
    isChanging ||
    isOtherCurrency ||
    subscription.items.data.some(({ price }) => price.recurring?.meter && priceIntervalMonths(price) !== 1)
  )
    return { current, added: [] };
  const { accountId, customer } = buyer;
  const eventNames: string[] = await ctx.runQuery(internal.model.subscriptions.unfinished.chargedEventNames, {
    accountId,
    nowMs: Date.now(),
  });
  const meterIds = (await listActiveMeters(stripe)).flatMap(({ id, event_name: name }) =>
    eventNames.includes(name) ? id : [],
  );
  // During a trial, add every missing item, even if its price is deferred. Trial usage is free, and a deferred price is
  // in force by the time the trial ends.
  const added = missing.filter(
    ({ meterId = "" }) => subscription.status === "trialing" || meterIds.includes(meterId),
  );
  if (added.length === 0 || isDryRun) return { current, added };
  await addMeteredItems(stripe, subscription.id, added);
  const after = await refreshBuyer(ctx, stripe, buyer, { externalId: customer.externalId });
  return { current: await readCurrentSubscription(stripe, after), added };
}

/**
 * Updates the prices in a scheduled downgrade or seat removal, which would otherwise keep the prices from when it was
 * scheduled. Returns:
 * - `repriced` if the schedule switched to other prices, and those were replaced by the plan's current ones.
 * - `completed` if it kept the subscription's prices, and only the items of newly priced features were added.
 * - null if nothing was changed.
 */
export async function repriceScheduledChange(
  ctx: Ctx,
  stripe: Stripe,
  current: CurrentSubscription,
  isDryRun: boolean,
): Promise<"repriced" | "completed" | null> {
  const { subscription, buyer } = current;
  const { externalId, nextPlan, seats } = buyer.customer;
  const schedule = expandedObject(subscription.schedule);
  const [first, next, ...later] = schedule?.phases ?? [];
  if (
    !nextPlan?.plan ||
    next?.start_date !== paidUntil({ own: subscription.items.data }) ||
    subscription.pending_update !== null
  )
    return null;
  const to = must(
    (await loadBuyer(ctx, { externalId, plan: nextPlan.plan })).plan,
    "the next plan is missing",
  );
  const newIds = next.items
    .map(({ price }) => idOf(price))
    .filter(
      (id) =>
        !isAddOnPrice(buyer.addOns, id) && !subscription.items.data.some(({ price }) => price.id === id),
    );
  // Change only a schedule of the simple shape that Holdfast creates. Any other was made by hand, for example to add a
  // coupon or a price that nothing lists.
  const isPlain =
    later.length === 0 &&
    schedule?.end_behavior === "release" &&
    JSON.stringify(first?.discounts) === JSON.stringify(next.discounts);
  if (!isPlain) return null;
  const kept = subscription.items.data.filter(({ price }) =>
    next.items.some((item) => idOf(item.price) === price.id),
  );
  const prices = kept.map(({ price }) => price);
  for (const id of newIds) {
    const price = to.stripePriceIds?.includes(id)
      ? await requireOkResponse(stripe.prices.retrieve(id))
      : null;
    if (price === null || !hasExpectedInterval(price, to)) return null;
    prices.push(price);
  }
  // Leave a schedule alone if it adds no prices but changes the plan or uses another billing interval, because Holdfast
  // did not create it.
  if (
    newIds.length === 0 &&
    (to.key !== current.plan.key || !prices.every((price) => hasExpectedInterval(price, to)))
  )
    return null;

  const nextSeats = nextPlan.seats ?? seats;
  const listed = await subscriptionItemsOfPlan(stripe, buyer, to, nextSeats, isDryRun);
  const lacking = listed.filter(
    ({ meterId }) => meterId && !prices.some(({ recurring }) => recurring?.meter === meterId),
  );
  if (lacking.length === 0 && newIds.every((id) => listed.some(({ price }) => price === id))) return null;
  checkSubscriptionChangeable(current);
  const own = kept.filter(({ price }) => to.stripePriceIds?.includes(price.id)).map(itemOf);
  const change = buildPlanChange(
    current,
    to,
    newIds.length > 0 ? listed : [...withSeats(own, nextSeats), ...lacking],
  );
  const addOns = addOnSwaps(subscription, buyer.addOns, addOnItemsOfPhase(next, buyer.addOns));
  if (!isDryRun) await changeAtPeriodEnd(stripe, { ...change, addOns }, schedule);
  return newIds.length > 0 ? "repriced" : "completed";
}
