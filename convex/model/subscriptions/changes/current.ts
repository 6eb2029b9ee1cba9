import type { Infer } from "convex/values";
import type { Stripe } from "stripe";
import { type AddOns, hasSameAddOns } from "../../../../lib/rules/pricing/add-ons";
import { feeMonthsOf, isYearly } from "../../../../lib/rules/pricing/fees";
import { must } from "../../../../lib/shared/assert";
import { SECOND_MS } from "../../../../lib/shared/durations";
import { addOnItemsOfPhase, countsOfItems } from "../../../../lib/providers/stripe/add-on-items";
import {
  cancelAtPeriodEnd,
  cancelNow,
  type SubscriptionItemsChange,
  changesInterval,
  buildItemChange,
  hasExpectedInterval,
  type Item,
  paidUntil,
} from "../../../../lib/providers/stripe/changes";
import { requireOkResponse } from "../../../../lib/providers/stripe/client";
import { expandedObject, idOf } from "../../../../lib/providers/stripe/expandable";
import { isBeingPaid } from "../../../../lib/providers/stripe/reads";
import { classifySchedule, readPhaseItems } from "../../../../lib/providers/stripe/schedules";
import type { SuspendedChange } from "../../../../lib/providers/stripe/subscriptions";
import { internal } from "../../../_generated/api";
import { refuse } from "../../../lib/refuse";
import type { LocalPlan } from "../../catalog/plans";
import type { Buyer, subscriptionChangeResultValidator } from "../sales/buyer";
import { type Ctx, loadBuyer, refreshBuyer, type SaleRequest } from "../sales/checkout";

/** The reads and checks that precede every change of a subscription, and the code to cancel one. */

export type SubscriptionChangeResult = Infer<typeof subscriptionChangeResultValidator>;

export interface CurrentSubscription {
  readonly buyer: Buyer;
  readonly plan: LocalPlan;
  readonly subscription: Stripe.Subscription;
  /** The new prices that the seller has scheduled for the next period (a price move), if any. */
  readonly move: Item[] | undefined;
  /** The add-ons of the next period, if they differ. A cancellation or an unpaid increase may have displaced them. */
  readonly later: { readonly addOns: AddOns; readonly items: Item[] } | undefined;
  readonly hasOtherSchedule: boolean;
}

export async function readCurrentSubscription(stripe: Stripe, buyer: Buyer): Promise<CurrentSubscription> {
  const { subscription: known, nextPlan } = buyer.customer;
  const { id, cancelAtMs } =
    known ??
    refuse(
      "not_found",
      "This customer has no subscription. Start one with POST /customers/{externalId}/checkout-sessions",
    );
  const subscription = await requireOkResponse(stripe.subscriptions.retrieve(id, { expand: ["schedule"] }));
  const plan = must(buyer.currentPlan, "the current plan is missing");
  const isPlanChange = cancelAtMs === null && nextPlan !== null && nextPlan.plan !== plan.key;
  const scheduled = await classifySchedule(stripe, subscription, {
    priceIds: plan.stripePriceIds ?? [],
    addOns: buyer.addOns,
    isPlanChange,
  });
  const displaced = buyer.displacedMove?.planKey === plan.key ? buyer.displacedMove.items : undefined;
  const move = scheduled.kind === "move" ? scheduled.items : displaced;
  const phase = nextPhaseOf({ subscription, plan });
  const items = phase ? addOnItemsOfPhase(phase, buyer.addOns) : buyer.displacedChange?.addOnItems;
  const addOns = countsOfItems(items ?? [], buyer.addOns);
  const later = items && !hasSameAddOns(addOns, buyer.customer.addOns) ? { addOns, items } : undefined;
  return { buyer, plan, subscription, move, later, hasOtherSchedule: scheduled.kind === "other" };
}

export function checkSubscriptionChangeable({
  buyer,
  subscription: { id },
  hasOtherSchedule,
}: CurrentSubscription): void {
  if (buyer.subscriber?.isBeforeSwap)
    refuse(
      "customer_conflict",
      `The last upgrade of ${id} is not finished. Try again in a few minutes, and check the inbox for its error`,
    );
  if (hasOtherSchedule)
    refuse(
      "customer_conflict",
      `This change would delete what is scheduled for ${id} in Stripe. Make the change there, or release the schedule first`,
    );
}

/** Throws if an unpaid increase cannot be withdrawn, because Stripe does not void an invoice that is being paid. */
export async function checkWithdrawable(
  stripe: Stripe,
  { pending_update: pending, latest_invoice: invoice }: Stripe.Subscription,
): Promise<void> {
  if (pending !== null && invoice !== null && (await isBeingPaid(stripe, { id: idOf(invoice) })))
    refuse(
      "customer_conflict",
      `A bank debit for the upgrade's invoice ${idOf(invoice)} is in progress, and cannot be withdrawn. Try again once it has succeeded or failed. To stop the customer's usage until then, pause the customer`,
    );
}

/** Builds the change that moves the subscription to plan `to` with the given items. */
export function buildPlanChange(
  { subscription, plan }: CurrentSubscription,
  to: LocalPlan,
  items: readonly Item[],
): SubscriptionItemsChange {
  const { id, currency, billing_mode: mode } = subscription;
  const change = { ...buildItemChange(subscription, items, plan.stripePriceIds), months: feeMonthsOf(to) };
  if (to.currency?.toLowerCase() !== currency)
    refuse("customer_conflict", `Only a subscription in ${to.currency} can move to the plan "${to.key}"`);
  if (!change.own.every(({ price }) => hasExpectedInterval(price, plan)))
    refuse(
      "customer_conflict",
      `The subscription ${id} has a price with another interval than the plan "${plan.key}" lists. Change it in Stripe`,
    );
  const isMixed = isYearly(to) && items.some(({ meterId }) => meterId !== undefined);
  if (mode.type === "classic" && (isMixed || changesInterval(change)))
    refuse(
      "customer_conflict",
      `The subscription ${id} is in Stripe's classic billing mode, which cannot combine or exchange monthly and yearly prices here. First move it to flexible mode with subscriptions.migrate, which cannot be undone`,
    );
  return change;
}

/**
 * Cancels unpaid or paused subscriptions immediately. They give the customer no plan, so there is no reason to wait for
 * the period's end.
 */
export async function cancelDormantSubscriptions(stripe: Stripe, ids: readonly string[]): Promise<void> {
  for (const id of ids) await cancelNow(stripe, id);
}

export async function cancelBuyerSubscription(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: SaleRequest,
): Promise<Buyer["customer"]> {
  const buyer = await refreshBuyer(ctx, stripe, known, request);
  await cancelDormantSubscriptions(stripe, buyer.dormantIds);
  if (buyer.dormantIds.length === 0 || buyer.customer.subscription !== undefined)
    await cancelKeepingSchedule(ctx, stripe, await readCurrentSubscription(stripe, buyer));
  return (await refreshBuyer(ctx, stripe, buyer, request)).customer;
}

/** Cancels at the period's end. That removes what is scheduled, so it is stored in case the cancellation is taken back. */
export async function cancelKeepingSchedule(
  ctx: Ctx,
  stripe: Stripe,
  current: CurrentSubscription,
): Promise<void> {
  const target = await readScheduledTarget(ctx, stripe, current);
  if (target) await storeDisplacedChange(ctx, current, target, true);
  await withScheduledPricesKept(ctx, current, () => cancelAtPeriodEnd(stripe, current.subscription));
  if (target) await storeDisplacedChange(ctx, current, target);
}

type ScheduledTarget = Pick<SuspendedChange, "planKey" | "seats" | "items" | "addOnItems">;

/** Returns the plan, seats and add-ons that are scheduled for the end of the paid period, if they differ from the current ones. */
async function readScheduledTarget(
  ctx: Ctx,
  stripe: Stripe,
  current: CurrentSubscription,
): Promise<ScheduledTarget | undefined> {
  const { externalId, nextPlan, seats, subscription: known } = current.buyer.customer;
  const phase = nextPhaseOf(current);
  if (phase === undefined || !nextPlan?.plan || known?.cancelAtMs !== null) return undefined;
  const target = { planKey: nextPlan.plan, seats: nextPlan.seats ?? seats, addOnItems: current.later?.items };
  if (target.planKey === current.plan.key) return target;
  const { plan } = await loadBuyer(ctx, { externalId, plan: target.planKey });
  const items = await readPhaseItems(stripe, phase, plan?.stripePriceIds ?? []);
  return items.length > 0 ? { ...target, items } : undefined;
}

type SubscriptionOnPlan = Pick<CurrentSubscription, "subscription" | "plan">;

/** The scheduled phase that starts when the paid period ends. */
function nextPhaseOf(current: SubscriptionOnPlan): Stripe.SubscriptionSchedule.Phase | undefined {
  return expandedObject(current.subscription.schedule)?.phases.find(
    ({ start_date: start }) => start * SECOND_MS === paidUntilMs(current),
  );
}

const paidUntilMs = ({ subscription, plan }: SubscriptionOnPlan): number =>
  paidUntil(buildItemChange(subscription, [], plan.stripePriceIds)) * SECOND_MS;

/** Stores the change to schedule if the cancellation is taken back. Without a `target`, nothing will be scheduled. */
export async function storeDisplacedChange(
  ctx: Ctx,
  current: CurrentSubscription,
  target?: ScheduledTarget,
  isChanging: boolean = false,
): Promise<void> {
  const {
    buyer: { customer },
    plan,
    subscription,
  } = current;
  const from = { planKey: plan.key, seats: customer.seats, addOns: customer.addOns };
  await ctx.runMutation(internal.model.subscriptions.unfinished.displaceChange, {
    subject: must(customer.stripeCustomerId, "the link is missing"),
    change: target && { ...target, subscriptionId: subscription.id, from, atMs: paidUntilMs(current) },
    isChanging,
  });
}

/**
 * Runs `change`, which replaces what is scheduled or displaced. A decrease of add-ons to `addOnItems` is scheduled
 * again afterwards, so that the customer does not pay for an add-on that it has removed.
 */
export async function withScheduleReplaced<Result>(
  ctx: Ctx,
  current: CurrentSubscription,
  addOnItems: Item[] | undefined,
  change: () => Promise<Result>,
): Promise<Result> {
  const kept = addOnItems && { planKey: current.plan.key, seats: current.buyer.customer.seats, addOnItems };
  await storeDisplacedChange(ctx, current, kept, kept !== undefined);
  const result = await change();
  if (kept) await storeDisplacedChange(ctx, current, kept);
  return result;
}

/**
 * Runs `change` on a subscription, and preserves any new prices that are scheduled for the next billing period. The
 * change would otherwise remove those prices, so a customer could avoid a price rise by cancelling and resuming.
 */
export async function withScheduledPricesKept<Result>(
  ctx: Ctx,
  current: CurrentSubscription,
  change: () => Promise<Result>,
): Promise<Result> {
  if (current.move === undefined) return await change();
  await storePriceMove(ctx, current, current.move, true);
  const result = await change();
  await storePriceMove(ctx, current, current.move, false);
  return result;
}

/**
 * Stores a price move, which is a switch to new prices at the next renewal. A later read of the subscription schedules
 * it at Stripe, once no other change is scheduled or waiting for payment.
 */
export async function storePriceMove(
  ctx: Ctx,
  { buyer, plan, subscription }: CurrentSubscription,
  items: Item[],
  isChanging: boolean,
): Promise<void> {
  await ctx.runMutation(internal.model.subscriptions.unfinished.displaceMove, {
    subject: must(buyer.customer.stripeCustomerId, "the link is missing"),
    move: { subscriptionId: subscription.id, planKey: plan.key, items },
    isChanging,
  });
}
