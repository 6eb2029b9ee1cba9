import { cycleAt } from "../../../lib/rules/billing/cycle";
import { countOf } from "../../../lib/rules/pricing/add-ons";
import { PRICING_RULES_VERSION } from "../../../lib/rules/pricing/timeline";
import { must } from "../../../lib/shared/assert";
import { SECOND_MS } from "../../../lib/shared/durations";
import { isSameValue } from "../../../lib/shared/same-value";
import { subscriberPricesOf } from "../../../lib/providers/stripe/price-facts";
import { isSameMonthlyAnchor, itemsAt, type Subscription } from "../../../lib/providers/stripe/subscriptions";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { lastRowBefore, subscriberSubject } from "../catalog/history";
import { listAddOns, type LocalPlan } from "../catalog/plans";
import { queueCustomerRollup } from "../records/customerIndex";
import { trackFeeStatements } from "../statements/feeStatements";
import { listFeaturesSentToStripe } from "../stripe/eventNames";
import { findPricedItems } from "../stripe/prices";

/**
 * Records the prices that a customer's Stripe subscription charges. A new row is never dated before the open cycle, so
 * closed statements never change.
 */

/**
 * Records the prices of the customer's Stripe subscription. Call it after the account's plan has been updated from that
 * subscription. `before` is the account before that update.
 */
export async function recordSubscriberPrices(
  ctx: MutationCtx,
  before: Doc<"accounts">,
  subscription: Subscription,
  plan: LocalPlan,
  nowMs: number,
): Promise<void> {
  const items = await findPricedItems(ctx, itemsAt(subscription, nowMs));
  // Record nothing if a price has not been read from Stripe yet. The plan change still applies, and the inbox retries
  // the event to record the prices.
  if (items === null) return;
  const account = must(await ctx.db.get(before._id), `account ${before._id} is missing`);
  const addOns =
    account.addOns && (await listAddOns(ctx)).filter(({ key }) => countOf(account.addOns, key) > 0);
  const subscriber = {
    ...subscriberPricesOf(
      items,
      subscription.currency ?? "",
      plan,
      await listFeaturesSentToStripe(ctx),
      addOns,
    ),
    ...(account.stripeSubscription?.isBeforeSwap && { isBeforeSwap: true as const }),
    ...(!isSameMonthlyAnchor(subscription.anchorMs, account.cycleAnchorMs) && { isOffCycle: true as const }),
  };
  const subject = subscriberSubject(account._id);
  const newest = await lastRowBefore(ctx, subject, Infinity);
  const isSamePlan = newest?.planKey === plan.key;
  if (isSamePlan && isSameValue(newest.subscriber, subscriber)) return;

  // Date a change that came with a renewal at the cycle's start. A cycle's fee is never lowered partway through, so
  // with a later date a reduced fee would miss this cycle.
  const isRenewed = (before.stripeSubscription?.periodEndMs ?? Infinity) <= nowMs;
  // On a renewal, look one second ahead. Stripe's periods start on a whole second, and Holdfast's cycle can start later
  // within that second.
  const { startMs } = cycleAt(account, isRenewed ? nowMs + SECOND_MS : nowMs);
  const sinceMs = isRenewed || !isSamePlan ? Math.min(nowMs, subscription.createdMs) : nowMs;
  const fromMs = Math.max(sinceMs, startMs, account.planChangedAtMs ?? 0, newest?.fromMs ?? 0);
  const isRepriced = !isSamePlan || !isSameValue(newest.subscriber?.prices, subscriber.prices);
  const revision = (account.subscriberRevision ?? 0) + Number(isRepriced);
  // Mark only the rows that need it, because version 0.4.0 refuses a database with a newer ruleset.
  const addsItem =
    isSamePlan &&
    Object.keys(subscriber.prices).some((key) => !Object.hasOwn(newest.subscriber?.prices ?? {}, key));
  const ruleset = addsItem ? PRICING_RULES_VERSION : undefined;
  await ctx.db.insert("priceTerms", { subject, fromMs, revision, planKey: plan.key, subscriber, ruleset });
  await ctx.db.patch(account._id, {
    subscribedSinceMs: account.subscribedSinceMs ?? fromMs,
    subscriberRevision: revision,
  });
  // A trial that moves to the plan's current prices pays for the newest version, so its year is a new term.
  const { stripeSubscription: stored } = account;
  const isMoved =
    isSamePlan &&
    !newest.subscriber?.isBeforeSwap &&
    (isRepriced || !isSameValue(newest.subscriber?.fee, subscriber.fee));
  if (isMoved && before.isTrial && stored?.termStartMs !== undefined)
    await ctx.db.patch(account._id, { stripeSubscription: { ...stored, termStartMs: undefined } });
  if (Number(subscriber.fee?.amount ?? 0) > 0 || subscriber.addOnFees) {
    if (!account.hadFee) await ctx.db.patch(account._id, { hadFee: true });
    await trackFeeStatements(ctx, account._id, nowMs);
  }
  await queueCustomerRollup(ctx, account._id);
}

/**
 * Ends the subscription's prices, so the customer pays its plan's prices again. Call it before removing the
 * subscription from `account`.
 */
export async function endSubscriberPrices(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  nowMs: number,
): Promise<void> {
  const subject = subscriberSubject(account._id);
  const newest = await lastRowBefore(ctx, subject, Infinity);
  if (newest?.subscriber === undefined) return;
  const endedAtMs = Math.min(nowMs, account.stripeSubscription?.cancelAtMs ?? Infinity);
  const fromMs = Math.max(endedAtMs, cycleAt(account, nowMs).startMs, newest.fromMs);
  await ctx.db.insert("priceTerms", { subject, fromMs, planKey: null });
}
