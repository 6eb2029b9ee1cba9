import { usesStripeSubscriptions } from "../../../lib/providers/stripe/settings";
import { isSameMonthlyAnchor } from "../../../lib/providers/stripe/subscriptions";
import { hasSameAddOns } from "../../../lib/rules/pricing/add-ons";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { hasStripeSubscription, planSettingSubscriptionOf } from "../../lib/subscribers";
import { defaultPlanKey } from "../catalog/plans";
import type { SubscriptionChange } from "./subscription";
import { hasYearOnStatements } from "./yearlyTerm";

/** Rules for what the developer's backend can change while a Stripe subscription determines the customer's plan. */

type Account = Doc<"accounts">;

/** Whether the customer's cycles renew at the same time as its Stripe subscription. */
export function isCycleAlignedWithStripe(account: Account): boolean {
  const subscription = planSettingSubscriptionOf(account);
  return subscription !== undefined && isSameMonthlyAnchor(subscription.anchorMs, account.cycleAnchorMs);
}

/** Returns the value to store in `endedSubscription` when the account's subscription stops setting its plan. */
export function toEndedSubscription(
  { stripeSubscription }: Account,
  nowMs: number,
): Account["endedSubscription"] {
  if (stripeSubscription === undefined) return undefined;
  const { id, planKey, status, cancelAtMs } = stripeSubscription;
  return { id, planKey, status, atMs: Math.min(nowMs, cancelAtMs ?? Infinity) };
}

/** Returns the fields that remove the account's subscription. */
export function withoutSubscription(
  account: Account,
  nowMs: number,
): Pick<Account, "stripeSubscription" | "endedSubscription" | "overdueSinceMs"> {
  return {
    stripeSubscription: undefined,
    endedSubscription: toEndedSubscription(account, nowMs),
    overdueSinceMs: null,
  };
}

/**
 * Returns the change that the end of a subscription causes: the customer returns to the default plan. If it owes its
 * year on a statement, it returns at the term's end, unless another change is already scheduled.
 */
export async function buildEndingChange(ctx: MutationCtx, account: Account): Promise<SubscriptionChange> {
  const plan = await defaultPlanKey(ctx);
  if (!(await hasYearOnStatements(ctx, account)))
    return { plan, seats: null, addOns: null, nextPlan: null, fromStripe: {} };
  return {
    ...(account.nextPlanAtMs === undefined && { nextPlan: { plan, at: "term_end", addOns: {} } }),
    fromStripe: {},
  };
}

/**
 * Returns the change to apply to a Stripe subscriber, or throws if the request changes a field that the subscription
 * sets. Unlinking the Stripe customer applies `ending`, except for the fields that the request sends.
 */
export function applyStripeRules(
  account: Account,
  change: SubscriptionChange & { readonly stripeCustomerId?: string | null },
  ending: SubscriptionChange,
): { change: SubscriptionChange; endsSubscription: boolean } {
  if (!hasStripeSubscription(account) || change.fromStripe !== undefined)
    return { change, endsSubscription: false };
  const { stripeCustomerId = account.stripeCustomerId } = change;
  const isUnlinked = stripeCustomerId !== account.stripeCustomerId;
  const isFollowed = usesStripeSubscriptions(process.env);
  // Forget the subscription if the Stripe customer is unlinked. Also forget it on a plan change if the webhook secret
  // is not set: Stripe's events then never arrive, so nothing else could end a trial or clear a debt.
  if (isUnlinked || (!isFollowed && change.plan !== undefined)) {
    // A request that names a plan also replaces an ending that waits for the term's end.
    const isEnded = isFollowed && !(ending.nextPlan && change.plan !== undefined);
    // Like any other move, one to a named plan keeps the add-ons.
    const ended = change.plan === undefined ? ending : { ...ending, addOns: undefined };
    return { change: { ...(isEnded && ended), ...change, fromStripe: {} }, endsSubscription: true };
  }
  const subscription = planSettingSubscriptionOf(account);
  const [field] = subscription === undefined ? [] : changedFields(account, change);
  if (field !== undefined)
    refuse(
      "customer_conflict",
      `The Stripe subscription ${subscription?.id} sets this customer's ${field}. Use PATCH or DELETE /customers/{externalId}/subscription, and getOrCreate for sign-ups`,
    );
  return { change, endsSubscription: false };
}

function changedFields(
  account: Account,
  { plan, seats, addOns, nextPlan, cycleAnchor, restartCycle }: SubscriptionChange,
): string[] {
  const { localPlanKey, nextPlanKey = null, nextPlanAtMs, nextSeats, nextAddOns, cycleAnchorMs } = account;
  const isSameNext = nextPlan
    ? nextPlan.plan === nextPlanKey &&
      Date.parse(nextPlan.at) === nextPlanAtMs &&
      (nextPlan.seats ?? nextSeats) === nextSeats &&
      hasSameAddOns(nextPlan.addOns ?? nextAddOns, nextAddOns)
    : nextPlan === undefined || nextPlanAtMs === undefined;
  const isChanged = {
    plan: plan !== undefined && plan !== localPlanKey,
    seats: seats !== undefined && (seats ?? 1) !== (account.seats ?? 1),
    addOns: addOns !== undefined && !hasSameAddOns(addOns, account.addOns),
    nextPlan: !isSameNext,
    cycle: restartCycle === true || (cycleAnchor !== undefined && Date.parse(cycleAnchor) !== cycleAnchorMs),
  };
  return Object.entries(isChanged).flatMap(([field, is]) => (is ? field : []));
}
