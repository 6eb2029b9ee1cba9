import { literals } from "convex-helpers/validators";
import { ConvexError, type Infer, v } from "convex/values";
import type { Stripe } from "stripe";
import { must } from "../../../lib/shared/assert";
import type { ContractError } from "../../../lib/shared/errors";
import {
  addMeteredItems,
  type Change,
  changeAtPeriodEnd,
  isSetToEnd,
  type Item,
  paidUntil,
  resume,
  swapItems,
  updatesOf,
} from "../../../lib/stripe/changes";
import { checked, listActiveMeters } from "../../../lib/stripe/client";
import { monthsOf } from "../../../lib/stripe/price-reads";
import { expanded, idOf } from "../../../lib/stripe/reads";
import { withSeats } from "../../../lib/stripe/schedules";
import { internal } from "../../_generated/api";
import { refuse } from "../../lib/functions";
import { type Changed, changeToPlan, checkChangeable, type Current, readCurrent, storeMove } from "./changes";
import { checkSeats, itemsFor } from "./items";
import type { Buyer } from "./requests";
import { type Ctx, loadBuyer, refreshed, type Wanted } from "./selling";

/** Moves subscribers to the prices that their plan lists today, at the end of their periods. */

export const movedPageValidator = v.object({
  subscribers: v.array(
    v.object({
      externalId: v.string(),
      status: literals("scheduled", "current", "skipped"),
      reason: v.optional(v.string()),
      addedPriceIds: v.optional(v.array(v.string())),
    }),
  ),
  cursor: v.union(v.string(), v.null()),
});
export type MovedPage = Infer<typeof movedPageValidator>;

export async function moveSubscriber(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: Wanted & { seats?: number },
): Promise<Changed> {
  const buyer = await refreshed(ctx, stripe, known, request);
  const { plan, customer } = buyer;
  if (plan?.key !== customer.plan || (request.seats ?? customer.seats) !== customer.seats)
    refuse(
      "invalid",
      "prices needs the customer's current plan and seats. Change those in a separate request",
    );
  const items = await itemsFor(stripe, buyer, plan, customer.seats);
  if (customer.subscription?.status === "trialing") {
    const current = await readCurrent(stripe, buyer);
    checkChangeable(current);
    await swapItems(stripe, changeToPlan(current, plan, items));
  } else
    await move(ctx, stripe, (await addMissingItems(ctx, stripe, buyer, items, false)).current, items, false);
  return {
    customer: (await refreshed(ctx, stripe, buyer, request)).customer,
    paymentUrl: null,
    warnings: [],
  };
}

export async function moveSubscribers(
  ctx: Ctx,
  stripe: Stripe,
  { dryRun, ...page }: { key: string; cursor: string | null; dryRun: boolean },
): Promise<MovedPage> {
  const { externalIds, cursor } = await ctx.runQuery(internal.model.subscriptions.requests.subscribers, page);
  const subscribers: MovedPage["subscribers"] = [];
  let items: Item[] | undefined;
  for (const externalId of externalIds) {
    const buyer = await refreshed(ctx, stripe, await loadBuyer(ctx, { externalId }), { externalId });
    if (buyer.currentPlan?.key !== page.key) continue;
    items ??= await itemsFor(stripe, buyer, buyer.currentPlan, 1, dryRun);
    let addedPriceIds: string[] | undefined;
    try {
      const { current, added } = await addMissingItems(ctx, stripe, buyer, items, dryRun);
      addedPriceIds = added.length > 0 ? added.map(({ price }) => price) : undefined;
      // A dry run has not added them, and the real run would have nothing left to schedule for them.
      const rest = dryRun ? items.filter((item) => !added.includes(item)) : items;
      subscribers.push({ externalId, status: await move(ctx, stripe, current, rest, dryRun), addedPriceIds });
    } catch (thrown) {
      if (!(thrown instanceof ConvexError)) throw thrown;
      subscribers.push({
        externalId,
        status: "skipped",
        reason: (thrown.data as ContractError).message,
        addedPriceIds,
      });
    }
  }
  return { subscribers, cursor };
}

/** Adds the item of each feature that the customer is already charged for. Otherwise its usage would reach no invoice. */
async function addMissingItems(
  ctx: Ctx,
  stripe: Stripe,
  buyer: Buyer,
  items: readonly Item[],
  isDryRun: boolean,
): Promise<{ current: Current; added: Item[] }> {
  const current = await readCurrent(stripe, buyer);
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
    subscription.items.data.some(({ price }) => price.recurring?.meter && monthsOf(price) !== 1)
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
  const added = missing.filter(({ meterId = "" }) => meterIds.includes(meterId));
  if (added.length === 0 || isDryRun) return { current, added };
  await addMeteredItems(stripe, subscription.id, added);
  const after = await refreshed(ctx, stripe, buyer, { externalId: customer.externalId });
  return { current: await readCurrent(stripe, after), added };
}

/** Replaces an earlier move, so correcting the plan and moving again undoes a mistake. */
async function move(
  ctx: Ctx,
  stripe: Stripe,
  current: Current,
  items: Item[],
  isDryRun: boolean,
): Promise<"scheduled" | "current"> {
  const { buyer, subscription, plan } = current;
  const { seats, nextPlan } = buyer.customer;
  const checkedChange = (): Change => {
    checkSeats(plan, seats);
    return changeToPlan(current, plan, withSeats(items, seats));
  };
  // Otherwise the earlier prices would return when a cancellation or downgrade is undone.
  if (buyer.displacedMove !== undefined) {
    checkedChange();
    if (!isDryRun) await storeMove(ctx, current, items, false);
  }
  if (await correctNextPlan(ctx, stripe, current, isDryRun)) return "scheduled";
  const change = checkedChange();
  const status = updatesOf(change).length === 0 ? "current" : "scheduled";
  const idsOf = (list: readonly Item[]): string =>
    list
      .map(({ price }) => price)
      .toSorted()
      .join();
  if (current.move === undefined ? status === "current" : idsOf(current.move) === idsOf(items)) return status;

  checkChangeable(current);
  const [obstacle] =
    Object.entries({
      "is on a trial": subscription.status === "trialing",
      "is set to end": isSetToEnd(subscription),
      "has a scheduled change": nextPlan !== null,
      "has a change that waits for its payment": subscription.pending_update !== null,
    }).find(([, applies]) => applies) ?? [];
  if (obstacle !== undefined)
    refuse(
      "customer_conflict",
      `The subscription ${subscription.id} ${obstacle}, so its prices cannot be changed now`,
    );
  if (isDryRun) return status;
  await resume(stripe, subscription);
  if (status === "scheduled") await changeAtPeriodEnd(stripe, change);
  return status;
}

/** A downgrade or a removed seat keeps the prices that it was scheduled with. Returns whether those were new and are outdated. */
async function correctNextPlan(
  ctx: Ctx,
  stripe: Stripe,
  current: Current,
  isDryRun: boolean,
): Promise<boolean> {
  const { subscription, buyer } = current;
  const { externalId, nextPlan, seats } = buyer.customer;
  const schedule = expanded(subscription.schedule);
  const [first, next, ...later] = schedule?.phases ?? [];
  if (
    !nextPlan?.plan ||
    next?.start_date !== paidUntil({ own: subscription.items.data }) ||
    subscription.pending_update !== null
  )
    return false;
  const to = must(
    (await loadBuyer(ctx, { externalId, plan: nextPlan.plan })).plan,
    "the next plan is missing",
  );
  const newIds = next.items
    .map(({ price }) => idOf(price))
    .filter((id) => !subscription.items.data.some(({ price }) => price.id === id));
  // Anything else was scheduled by hand, such as a coupon, an add-on or a yearly price.
  const isPlain =
    later.length === 0 &&
    schedule?.end_behavior === "release" &&
    JSON.stringify(first?.discounts) === JSON.stringify(next.discounts);
  if (!isPlain || newIds.length === 0) return false;
  for (const id of newIds)
    if (!to.stripePriceIds?.includes(id) || monthsOf(await checked(stripe.prices.retrieve(id))) !== 1)
      return false;

  const items = await itemsFor(stripe, buyer, to, nextPlan.seats ?? seats, isDryRun);
  if (newIds.every((id) => items.some(({ price }) => price === id))) return false;
  checkChangeable(current);
  const change = changeToPlan(current, to, items);
  if (!isDryRun) await changeAtPeriodEnd(stripe, change, schedule);
  return true;
}
