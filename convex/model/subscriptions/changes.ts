import { type Infer } from "convex/values";
import type { Stripe } from "stripe";
import { toScaled } from "../../../lib/billing/money";
import { monthlyFee } from "../../../lib/pricing/fees";
import { must } from "../../../lib/shared/assert";
import {
  cancelAtPeriodEnd,
  type Change,
  changeAtPeriodEnd,
  changeTo,
  isSetToEnd,
  type Item,
  itemOf,
  paidUntil,
  partOf,
  raiseFee,
  resume,
  swapItems,
  updatesOf,
} from "../../../lib/stripe/changes";
import { checked } from "../../../lib/stripe/client";
import { paidFee } from "../../../lib/stripe/offers";
import { monthsOf } from "../../../lib/stripe/price-reads";
import { readScheduled, withSeats } from "../../../lib/stripe/schedules";
import { internal } from "../../_generated/api";
import { refuse } from "../../lib/functions";
import type { LocalPlan } from "../catalog/plans";
import { flushUsage } from "./finish";
import { checkSeats, itemsFor } from "./items";
import { type Buyer, type changedValidator } from "./requests";
import { type Ctx, refreshed, type Wanted } from "./selling";

/** Changes of a subscription's plan and seats, and its cancellation. Every refusal comes before the first write to Stripe. */

const TRIAL_ENLARGED = {
  code: "trial_enlarged",
  message:
    "The customer is on a trial, so the larger plan or added seats are free until it ends, with all of their included units",
} as const;

export type Changed = Infer<typeof changedValidator>;

export interface Current {
  readonly buyer: Buyer;
  readonly plan: LocalPlan;
  readonly subscription: Stripe.Subscription;
  /** The prices that the seller has scheduled for the next period. */
  readonly move: Item[] | undefined;
  readonly hasOtherSchedule: boolean;
}

export async function readCurrent(stripe: Stripe, buyer: Buyer): Promise<Current> {
  const { subscription: known, nextPlan } = buyer.customer;
  const { id, cancelAtMs } =
    known ??
    refuse(
      "not_found",
      "This customer has no subscription. Start one with POST /customers/{externalId}/checkout-sessions",
    );
  const subscription = await checked(stripe.subscriptions.retrieve(id, { expand: ["schedule"] }));
  const plan = must(buyer.currentPlan, "the current plan is missing");
  const isPlanChange = cancelAtMs === null && nextPlan !== null && nextPlan.plan !== plan.key;
  const scheduled = await readScheduled(stripe, subscription, {
    priceIds: plan.stripePriceIds ?? [],
    isPlanChange,
  });
  const displaced = buyer.displacedMove?.planKey === plan.key ? buyer.displacedMove.items : undefined;
  const move = scheduled.kind === "move" ? scheduled.items : displaced;
  return { buyer, plan, subscription, move, hasOtherSchedule: scheduled.kind === "other" };
}

export function checkChangeable({ buyer, subscription: { id }, hasOtherSchedule }: Current): void {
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

/** To the prices that a plan lists today. */
export function changeToPlan({ subscription, plan }: Current, to: LocalPlan, items: readonly Item[]): Change {
  const change = changeTo(subscription, items, plan.stripePriceIds);
  if (
    change.own.some(({ price }) => monthsOf(price) !== 1) ||
    to.currency?.toLowerCase() !== subscription.currency
  )
    refuse(
      "customer_conflict",
      `Only a monthly subscription in ${to.currency} can move to the plan "${to.key}"`,
    );
  return change;
}

export async function changePlan(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: Wanted & { seats?: number },
): Promise<Changed> {
  const buyer = await refreshed(ctx, stripe, known, request);
  await request.verify?.(buyer);
  const current = await readCurrent(stripe, buyer);
  checkChangeable(current);
  const to = must(buyer.plan, "the plan is missing");
  const isSamePlan = to.key === current.plan.key;
  const { seats = isSamePlan || to.fee?.perSeat ? buyer.customer.seats : 1 } = request;
  const rise = isSamePlan
    ? seats - buyer.customer.seats
    : Number(toScaled(monthlyFee({ terms: to, seats })) - paidFee(buyer));
  const paymentUrl = isSamePlan
    ? await changeSeats(ctx, stripe, current, seats)
    : await switchPlan(ctx, stripe, current, { to, seats, rise });
  const isEnlarged = rise > 0 || seats > buyer.customer.seats;
  return {
    customer: (await refreshed(ctx, stripe, buyer, request)).customer,
    paymentUrl,
    warnings: isEnlarged && current.subscription.status === "trialing" ? [TRIAL_ENLARGED] : [],
  };
}

/** The subscriber keeps its prices. Removing seats keeps a scheduled cancellation. */
async function changeSeats(
  ctx: Ctx,
  stripe: Stripe,
  current: Current,
  seats: number,
): Promise<string | null> {
  const { buyer, plan, subscription, move } = current;
  const added = seats - buyer.customer.seats;
  if (added !== 0) checkSeats(plan, seats);
  const { own } = changeTo(subscription, [], plan.stripePriceIds);
  const change = { subscription, own, items: withSeats(own.map(itemOf), seats) };
  const isTrial = subscription.status === "trialing";
  if (added < 0 && isSetToEnd(subscription)) {
    if (isTrial) await swapItems(stripe, change);
    else if ((subscription.cancel_at ?? 0) > paidUntil(change))
      refuse(
        "customer_conflict",
        `${subscription.id} is set to end after this period, which a scheduled change would undo. Remove the seats in Stripe`,
      );
    return null;
  }
  return await keepingMove(ctx, current, async () => {
    await resume(stripe, subscription);
    if (added === 0) return null;
    if (isTrial) await swapItems(stripe, change);
    else if (added > 0) return await raiseFee(stripe, change, plan.key);
    else
      await changeAtPeriodEnd(
        stripe,
        move ? changeTo(subscription, withSeats(move, seats), plan.stripePriceIds) : change,
      );
    return null;
  });
}

async function switchPlan(
  ctx: Ctx,
  stripe: Stripe,
  current: Current,
  { to, seats, rise }: { to: LocalPlan; seats: number; rise: number },
): Promise<string | null> {
  const { buyer, subscription } = current;
  const change = changeToPlan(current, to, await itemsFor(stripe, buyer, to, seats));
  const isPaying = subscription.status !== "trialing";
  const replacesUsage = updatesOf(partOf(change, "usage")).some(({ id }) => id !== undefined);
  if (isPaying && rise >= 0 && replacesUsage && subscription.billing_mode.type === "classic")
    refuse(
      "customer_conflict",
      `${subscription.id} is in Stripe's classic billing mode, where this change would drop its usage so far from the invoice. First move it to flexible mode with subscriptions.migrate, which cannot be undone`,
    );
  if (isPaying && rise === 0 && replacesUsage) await flushUsage(ctx, buyer.accountId);
  return await keepingMove(ctx, current, async () => {
    // Before the change, because a payment that needs authentication applies it later.
    await resume(stripe, subscription);
    if (isPaying && rise > 0) return await raiseFee(stripe, change, to.key);
    if (isPaying && rise < 0) await changeAtPeriodEnd(stripe, change);
    else await swapItems(stripe, change);
    return null;
  });
}

/** These give no plan, so there is no period to wait for. Without a last invoice, Stripe would discard their usage. */
export async function cancelDormant(stripe: Stripe, ids: readonly string[]): Promise<void> {
  for (const id of ids) await checked(stripe.subscriptions.cancel(id, { invoice_now: true }));
}

export async function cancel(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: Wanted,
): Promise<Buyer["customer"]> {
  const buyer = await refreshed(ctx, stripe, known, request);
  await cancelDormant(stripe, buyer.dormantIds);
  if (buyer.dormantIds.length === 0 || buyer.customer.subscription !== undefined) {
    const current = await readCurrent(stripe, buyer);
    await keepingMove(ctx, current, () => cancelAtPeriodEnd(stripe, current.subscription));
  }
  return (await refreshed(ctx, stripe, buyer, request)).customer;
}

/** Stores a scheduled move before `change` releases it. Otherwise cancelling and resuming would avoid a price rise. */
async function keepingMove<Result>(
  ctx: Ctx,
  current: Current,
  change: () => Promise<Result>,
): Promise<Result> {
  if (current.move === undefined) return await change();
  await storeMove(ctx, current, current.move, true);
  const result = await change();
  await storeMove(ctx, current, current.move, false);
  return result;
}

/** A later read schedules it, once nothing else is scheduled or waits for a payment. */
export async function storeMove(
  ctx: Ctx,
  { buyer, plan, subscription }: Current,
  items: Item[],
  isChanging: boolean,
): Promise<void> {
  await ctx.runMutation(internal.model.subscriptions.unfinished.displaceMove, {
    subject: must(buyer.customer.stripeCustomerId, "the link is missing"),
    move: { subscriptionId: subscription.id, planKey: plan.key, items },
    isChanging,
  });
}
