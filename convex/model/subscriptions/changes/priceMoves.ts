import { literals } from "convex-helpers/validators";
import { ConvexError, type Infer, type ObjectType, v } from "convex/values";
import type { Stripe } from "stripe";
import { hasSameAddOns } from "../../../../lib/rules/pricing/add-ons";
import { must } from "../../../../lib/shared/assert";
import type { ContractError } from "../../../../lib/shared/errors";
import { addOnSwaps } from "../../../../lib/providers/stripe/add-on-items";
import {
  type SubscriptionItemsChange,
  buildItemChange,
  changeAtPeriodEnd,
  isCancellationScheduled,
  type Item,
  itemOf,
  undoScheduledChanges,
  swapItems,
  itemUpdateParams,
} from "../../../../lib/providers/stripe/changes";
import { expandedObject } from "../../../../lib/providers/stripe/expandable";
import { schedulesOnlyAddOns } from "../../../../lib/providers/stripe/offers";
import { withSeats } from "../../../../lib/providers/stripe/schedules";
import { internal } from "../../../_generated/api";
import { refuse } from "../../../lib/refuse";
import { changeExclusively } from "../sales/attach";
import {
  type SubscriptionChangeResult,
  buildPlanChange,
  checkSubscriptionChangeable,
  type CurrentSubscription,
  readCurrentSubscription,
  storePriceMove,
  withScheduleReplaced,
} from "./current";
import { checkSeats, subscriptionItemsOfPlan } from "../sales/items";
import { addMissingItems, repriceScheduledChange } from "./missingItems";
import { changePlan } from "./change";
import type { Buyer, changeOptionArgs } from "../sales/buyer";
import { type Ctx, refreshBuyer, type SaleRequest } from "../sales/checkout";

/** Moves subscribers to the prices that their plan lists today, at the end of their periods. */

export const priceMovePageValidator = v.object({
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
export type PriceMovePage = Infer<typeof priceMovePageValidator>;

type SubscriptionChange = SaleRequest & ObjectType<typeof changeOptionArgs> & { seats?: number };

/** Makes a request's price move if it has `prices`, and otherwise its change of plan, seats or add-ons. */
export function changePlanOrPrices(ctx: Ctx, request: SubscriptionChange): Promise<SubscriptionChangeResult> {
  if (request.prices !== undefined && (request.dryRun || request.correctFee))
    refuse("invalid", "prices charges nothing now, and cannot be combined with dryRun or correctFee");
  const change = request.prices === undefined ? changePlan : changePrices;
  return changeExclusively(ctx, request, (stripe, buyer) => change(ctx, stripe, buyer, request));
}

async function changePrices(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: SubscriptionChange,
): Promise<SubscriptionChangeResult> {
  const buyer = await refreshBuyer(ctx, stripe, known, request);
  const { plan, customer } = buyer;
  if (
    plan?.key !== customer.plan ||
    (request.seats ?? customer.seats) !== customer.seats ||
    !hasSameAddOns(request.addOns ?? customer.addOns, customer.addOns)
  )
    refuse(
      "invalid",
      "prices needs the customer's current plan, seats and addOns. Change those in a separate request",
    );
  if (request.prices === "keep") await cancelMove(ctx, stripe, await readCurrentSubscription(stripe, buyer));
  else await moveOne(ctx, stripe, buyer, await subscriptionItemsOfPlan(stripe, buyer, plan, customer.seats));
  return {
    customer: (await refreshBuyer(ctx, stripe, buyer, request)).customer,
    paymentUrl: null,
    warnings: [],
  };
}

async function moveOne(ctx: Ctx, stripe: Stripe, buyer: Buyer, items: Item[]): Promise<void> {
  if (buyer.customer.subscription?.status === "trialing") {
    const current = await readCurrentSubscription(stripe, buyer);
    checkSubscriptionChangeable(current);
    await swapItems(stripe, buildPlanChange(current, current.plan, items));
  } else
    await move(ctx, stripe, (await addMissingItems(ctx, stripe, buyer, items, false)).current, items, false);
}

/** Cancels a price move that has not taken effect. Any other scheduled change, such as fewer seats, stays. */
async function cancelMove(ctx: Ctx, stripe: Stripe, current: CurrentSubscription): Promise<void> {
  const { buyer, subscription, plan, later } = current;
  const { seats, nextPlan } = buyer.customer;
  if (subscription.status === "trialing")
    refuse(
      "customer_conflict",
      "A price move replaces a trial's prices at once, so none is scheduled. To undo it, give the plan its earlier prices, sync it, and move this customer again",
    );
  checkSubscriptionChangeable(current);
  if (current.move === undefined) return;
  if (buyer.displacedMove !== undefined)
    await ctx.runMutation(internal.model.subscriptions.unfinished.forgetMove, {
      subject: must(buyer.customer.stripeCustomerId, "the link is missing"),
    });
  // If another change has displaced the move, Stripe does not have it.
  const schedule = expandedObject(subscription.schedule);
  const isOtherChange =
    isCancellationScheduled(subscription) || (nextPlan !== null && nextPlan.plan !== plan.key);
  if (!schedule || isOtherChange) return;
  const nextSeats = nextPlan?.seats ?? seats;
  if (nextSeats === seats && later === undefined) return await undoScheduledChanges(stripe, subscription);
  // Edit the schedule in one request if possible, so that a failure cannot lose the decrease.
  const isEditable = schedule.phases[0]?.start_date === schedule.current_phase?.start_date;
  if (!isEditable) await undoScheduledChanges(stripe, subscription);
  const change = buildItemChange(subscription, [], plan.stripePriceIds);
  const items = withSeats(change.own.map(itemOf), nextSeats);
  const addOns = addOnSwaps(subscription, buyer.addOns, later?.items);
  await changeAtPeriodEnd(stripe, { ...change, items, addOns }, isEditable ? schedule : undefined);
}

export async function moveSubscribersToNewPrices(
  ctx: Ctx,
  { dryRun, ...page }: { key: string; cursor: string | null; dryRun: boolean },
): Promise<PriceMovePage> {
  const { externalIds, cursor } = await ctx.runQuery(
    internal.model.subscriptions.sales.buyer.subscribers,
    page,
  );
  const subscribers: PriceMovePage["subscribers"] = [];
  let items: Item[] | undefined;
  for (const externalId of externalIds) {
    try {
      await changeExclusively(ctx, { externalId, dryRun }, async (stripe, known) => {
        const buyer = await refreshBuyer(ctx, stripe, known, { externalId });
        if (buyer.currentPlan?.key !== page.key) return;
        items ??= await subscriptionItemsOfPlan(stripe, buyer, buyer.currentPlan, 1, dryRun);
        subscribers.push(await moveOrSkip(ctx, stripe, buyer, items, dryRun));
      });
    } catch (thrown) {
      const error = thrown instanceof ConvexError ? (thrown.data as ContractError) : undefined;
      if (error?.code !== "too_many_requests") throw thrown;
      subscribers.push({ externalId, status: "skipped", reason: error.message });
    }
  }
  return { subscribers, cursor };
}

async function moveOrSkip(
  ctx: Ctx,
  stripe: Stripe,
  buyer: Buyer,
  items: Item[],
  dryRun: boolean,
): Promise<PriceMovePage["subscribers"][number]> {
  const { externalId } = buyer.customer;
  let addedPriceIds: string[] | undefined;
  try {
    const { current, added } = await addMissingItems(ctx, stripe, buyer, items, dryRun);
    addedPriceIds = added.length > 0 ? added.map(({ price }) => price) : undefined;
    // In a dry run, leave out the missing items. A real run would have added them by now, and so would not need to
    // schedule them.
    const rest = dryRun ? items.filter((item) => !added.includes(item)) : items;
    return { externalId, status: await move(ctx, stripe, current, rest, dryRun), addedPriceIds };
  } catch (thrown) {
    if (!(thrown instanceof ConvexError)) throw thrown;
    return { externalId, status: "skipped", reason: (thrown.data as ContractError).message, addedPriceIds };
  }
}

/**
 * Schedules the switch to the plan's current prices. It replaces any switch that was scheduled earlier, so a seller can
 * undo a mistake by correcting the plan and moving the subscribers again.
 */
async function move(
  ctx: Ctx,
  stripe: Stripe,
  current: CurrentSubscription,
  items: Item[],
  isDryRun: boolean,
): Promise<"scheduled" | "current"> {
  const { buyer, subscription, plan } = current;
  const { seats, nextPlan } = buyer.customer;
  const checkedChange = (): SubscriptionItemsChange => {
    checkSeats(plan, seats);
    return buildPlanChange(current, plan, withSeats(items, seats));
  };
  // If an earlier price move is stored and waiting to be scheduled, update it too. Otherwise its old prices would be
  // scheduled when the cancellation or downgrade that displaced it is undone.
  if (buyer.displacedMove !== undefined) {
    checkedChange();
    if (!isDryRun) await storePriceMove(ctx, current, items, false);
  }
  const next = await repriceScheduledChange(ctx, stripe, current, isDryRun);
  if (next === "repriced") return "scheduled";
  if (next === "completed" && !isDryRun)
    return await move(ctx, stripe, await readCurrentSubscription(stripe, buyer), items, false);
  const change = checkedChange();
  const status = itemUpdateParams(change).length === 0 ? "current" : "scheduled";
  const idsOf = (list: readonly Item[]): string =>
    list
      .map(({ price }) => price)
      .toSorted()
      .join();
  if (current.move === undefined ? status === "current" : idsOf(current.move) === idsOf(items)) return status;

  checkSubscriptionChangeable(current);
  if (subscription.status === "trialing")
    refuse(
      "customer_conflict",
      `The subscription ${subscription.id} is on a trial, so it keeps its prices unless you move it alone, with "prices": "current" or on its page`,
    );
  const [obstacle] =
    Object.entries({
      "is set to end": isCancellationScheduled(subscription),
      "has a scheduled change": nextPlan !== null && !(current.later && schedulesOnlyAddOns(buyer)),
      "has a change that waits for its payment": subscription.pending_update !== null,
    }).find(([, applies]) => applies) ?? [];
  if (obstacle !== undefined)
    refuse(
      "customer_conflict",
      `The subscription ${subscription.id} ${obstacle}, so its prices cannot be changed now`,
    );
  if (isDryRun) return status;
  const addOns = addOnSwaps(subscription, buyer.addOns, current.later?.items);
  await withScheduleReplaced(ctx, current, current.later?.items, async () => {
    await undoScheduledChanges(stripe, subscription);
    if (status === "scheduled" || current.later) await changeAtPeriodEnd(stripe, { ...change, addOns });
  });
  return status;
}
