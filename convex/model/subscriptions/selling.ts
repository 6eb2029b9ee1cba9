import type { Stripe } from "stripe";
import { sum, times, toScaled } from "../../../lib/billing/money";
import { must } from "../../../lib/shared/assert";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { toMinor } from "../../../lib/stripe/amounts";
import {
  cancelAtPeriodEnd,
  changeAtPeriodEnd,
  changeNow,
  type Item,
  itemOf,
  resume,
} from "../../../lib/stripe/changes";
import { createCustomer, sellPack, sellPlan, type Session } from "../../../lib/stripe/checkout";
import { checked, listActiveMeters } from "../../../lib/stripe/client";
import { itemsOf, matchPrices } from "../../../lib/stripe/prices";
import { internal } from "../../_generated/api";
import type { ActionCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import type { LocalPlan } from "../catalog/plans";
import { reportOne } from "../metering/reportRun";
import { refresh } from "./refresh";
import type { Buyer } from "./requests";

/** Checkout, plan changes and cancellation. Each starts from a fresh read, because events may still be on their way. */

type Ctx = ActionCtx & { readonly actor: string };
type Wanted = {
  readonly externalId: string;
  readonly plan?: string;
  readonly pack?: string;
  /** Can refuse a sale after the fresh read, before anything changes at Stripe. */
  readonly verify?: (buyer: Buyer) => Promise<void>;
};

/** Stripe replays an error for as long as it remembers an idempotency key, so the key changes. */
const CUSTOMER_KEY_MS = 10 * MINUTE_MS;

export function loadBuyer(ctx: Ctx, { externalId, plan, pack }: Wanted): Promise<Buyer> {
  return ctx.runQuery(internal.model.subscriptions.requests.buyer, {
    externalId,
    plan,
    pack,
    nowMs: Date.now(),
  });
}

async function refreshed(ctx: Ctx, stripe: Stripe, buyer: Buyer, wanted: Wanted): Promise<Buyer> {
  const { stripeCustomerId } = buyer.customer;
  if (stripeCustomerId === undefined) return buyer;
  await refresh(ctx, stripe, stripeCustomerId);
  return await loadBuyer(ctx, wanted);
}

export async function checkOut(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: Wanted & { seats?: number; trialDays?: number; successUrl: string; cancelUrl?: string },
): Promise<Session> {
  const buyer = await refreshed(ctx, stripe, known, request);
  await request.verify?.(buyer);
  const { plan, pack, accountId, customer } = buyer;
  if (plan !== null && customer.subscription !== undefined)
    refuse(
      "customer_conflict",
      `This customer already has the subscription ${customer.subscription.id}. Change it with PUT /customers/{externalId}/subscription`,
    );
  if (plan !== null && buyer.dormantIds.length > 0)
    refuse(
      "customer_conflict",
      `This customer has the unpaid or paused subscription ${buyer.dormantIds.join(", ")}. Have it paid in the billing portal, or end it with DELETE /customers/{externalId}/subscription`,
    );
  const items = plan && (await itemsFor(stripe, buyer, plan, request.seats ?? 1));
  const checkout = {
    ...request,
    accountId,
    customer: customer.stripeCustomerId ?? (await newCustomer(ctx, stripe, buyer)),
  };
  return items === null
    ? await sellPack(stripe, checkout, must(pack, "a Checkout Session needs a plan or a pack"))
    : await sellPlan(stripe, checkout, items, request.trialDays);
}

async function newCustomer(
  ctx: Ctx,
  stripe: Stripe,
  { customer, accountId, linkCount }: Buyer,
): Promise<string> {
  const { externalId, name, email } = customer;
  const params = { name, email: email ?? undefined, metadata: { holdfast_account: accountId } };
  const key = `holdfast-${accountId}-${linkCount}-${Math.floor(Date.now() / CUSTOMER_KEY_MS)}`;
  const created = await createCustomer(
    stripe,
    params,
    key,
    (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  );
  const linked: string = await ctx.runMutation(internal.model.subscriptions.requests.link, {
    externalId,
    stripeCustomerId: created,
    actor: ctx.actor,
  });
  if (linked !== created) await checked(stripe.customers.del(created));
  return linked;
}

async function itemsFor(
  stripe: Stripe,
  { features }: Buyer,
  plan: LocalPlan,
  seats: number,
): Promise<Item[]> {
  const meters = plan.prices === undefined ? [] : await listActiveMeters(stripe);
  const prices = await matchPrices(stripe, plan, features, meters);
  if (prices.length === 0)
    refuse(
      "invalid",
      `The plan "${plan.key}" has no fee or price to subscribe to. To leave a paid plan, use DELETE /customers/{externalId}/subscription`,
    );
  checkSeats(plan, seats);
  return itemsOf(plan, prices, seats);
}

/** Seats are the quantity of the fee at Stripe. */
function checkSeats({ key, fee }: LocalPlan, seats: number): void {
  if (seats > 1 && !(fee?.perSeat && toScaled(fee.amount) > 0n))
    refuse("invalid", `The plan "${key}" has no fee per seat, so seats must be 1`);
}

function feeOf({ fee, currency = "" }: LocalPlan, seats: number): bigint {
  return toScaled(times(toMinor(fee?.amount ?? "0", currency), fee?.perSeat ? seats : 1));
}

/** A subscriber can pay another fee than its plan has today. Null if that is in tiers. */
function paidFeeOf(own: readonly Stripe.SubscriptionItem[]): bigint | null {
  const fees = own.filter(({ price }) => price.recurring?.usage_type !== "metered");
  const amounts = fees.flatMap(({ price: { unit_amount_decimal: amount }, quantity = 1 }) =>
    amount === null ? [] : times(amount.toString(), quantity),
  );
  return amounts.length < fees.length ? null : toScaled(sum(amounts));
}

async function subscriptionOf(stripe: Stripe, { customer }: Buyer): Promise<Stripe.Subscription> {
  const { id } =
    customer.subscription ??
    refuse(
      "not_found",
      "This customer has no subscription. Start one with POST /customers/{externalId}/checkout-sessions",
    );
  return await checked(stripe.subscriptions.retrieve(id));
}

/**
 * `paymentUrl` is set if an increase waits for its payment. With `otherFeeError`, a subscriber that does not pay its plan's
 * list price is refused with that message.
 */
export async function changePlan(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: Wanted & { seats?: number; otherFeeError?: string },
): Promise<{ customer: Buyer["customer"]; paymentUrl: string | null }> {
  const buyer = await refreshed(ctx, stripe, known, request);
  await request.verify?.(buyer);
  const subscription = await subscriptionOf(stripe, buyer);
  const [from, to] = [
    must(buyer.currentPlan, "the current plan is missing"),
    must(buyer.plan, "the plan is missing"),
  ];
  const { seats: seatsBefore } = buyer.customer;
  const { seats = to.fee?.perSeat ? seatsBefore : 1 } = request;
  const own = subscription.items.data.filter(({ price }) => from.stripePriceIds?.includes(price.id));
  if (request.otherFeeError !== undefined && paidFeeOf(own) !== feeOf(from, seatsBefore))
    refuse("customer_conflict", request.otherFeeError);
  let items: Item[];
  if (to.key === from.key) {
    // A subscriber keeps the prices that it has.
    if (seats !== seatsBefore) checkSeats(to, seats);
    items = own.map(itemOf).map((item) => (item.meterId === undefined ? { ...item, quantity: seats } : item));
  } else {
    items = await itemsFor(stripe, buyer, to, seats);
    const isMonthly = own.every(
      ({ price }) => price.recurring?.interval === "month" && price.recurring.interval_count === 1,
    );
    if (!isMonthly || to.currency?.toLowerCase() !== subscription.currency)
      refuse(
        "customer_conflict",
        `Only a monthly subscription in ${to.currency} can move to the plan "${to.key}"`,
      );
  }

  // Before the change, because a payment that needs authentication applies it later.
  await resume(stripe, subscription);
  const change = { subscription, own, items };
  const isLower =
    to.key === from.key
      ? seats < seatsBefore
      : feeOf(to, seats) < (paidFeeOf(own) ?? feeOf(from, seatsBefore));
  let paymentUrl: string | null = null;
  if (isLower && subscription.status !== "trialing") await changeAtPeriodEnd(stripe, change);
  else if (to.key !== from.key || seats !== seatsBefore) {
    // Stripe prices an event by the time that it is sent.
    await reportOne(ctx, buyer.accountId);
    paymentUrl = await changeNow(stripe, change);
  }
  return { customer: (await refreshed(ctx, stripe, buyer, request)).customer, paymentUrl };
}

export async function cancel(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: Wanted,
): Promise<Buyer["customer"]> {
  const buyer = await refreshed(ctx, stripe, known, request);
  // These give no plan, so there is no period to wait for.
  for (const id of buyer.dormantIds) await checked(stripe.subscriptions.cancel(id));
  if (buyer.dormantIds.length === 0 || buyer.customer.subscription !== undefined)
    await cancelAtPeriodEnd(stripe, await subscriptionOf(stripe, buyer));
  return (await refreshed(ctx, stripe, buyer, request)).customer;
}
