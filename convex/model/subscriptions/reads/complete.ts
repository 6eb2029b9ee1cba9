import type { Stripe } from "stripe";
import { must } from "../../../../lib/shared/assert";
import {
  cancelNow,
  buildItemChange,
  feeOrUsagePartOf,
  swapItems,
} from "../../../../lib/providers/stripe/changes";
import { requireOkResponse, listActiveMeters } from "../../../../lib/providers/stripe/client";
import { itemsOf, matchPrices } from "../../../../lib/providers/stripe/prices";
import { expandedObject } from "../../../../lib/providers/stripe/expandable";
import { hasScheduleMadeLastChange } from "../../../../lib/providers/stripe/reads";
import { UPGRADE_METADATA_KEY } from "../../../../lib/providers/stripe/subscriptions";
import { internal } from "../../../_generated/api";
import type { ActionCtx } from "../../../_generated/server";
import type { LocalPlan } from "../../catalog/plans";
import { reportNow } from "../../metering/reportRun";
import { throwStripeApiError } from "../../stripe/refusals";
import { writeDueRenewal } from "../renewals/write";
import type { UnfinishedChange } from "./remaining";

/**
 * Completes a subscription change that was unfinished when the subscription was last read from Stripe. The subscription
 * is retrieved again first, because a concurrent call may already have completed the change.
 */
export async function finishChange(
  ctx: ActionCtx,
  stripe: Stripe,
  subject: string,
  { accountId, subscriptionId, planKey, seats, renewal, releases, ends }: UnfinishedChange,
): Promise<void> {
  const requests = internal.model.subscriptions.sales.buyer;
  const { plans, features } = await ctx.runQuery(requests.catalog, {});
  const plan = must(
    plans.find(({ key }) => key === planKey),
    `the plan ${planKey} is missing`,
  );
  const retrieve = (): Promise<Stripe.Subscription> =>
    requireOkResponse(stripe.subscriptions.retrieve(subscriptionId, { expand: ["schedule"] }));
  if (ends) {
    // Usage that cannot be reported must not keep the subscription running. The invoice comparison finds that usage.
    await reportNow(ctx, accountId);
    if ((await retrieve()).status !== "canceled") await cancelNow(stripe, subscriptionId);
    return;
  }
  if (releases) {
    const schedule = expandedObject((await retrieve()).schedule);
    if (schedule && hasScheduleMadeLastChange(schedule))
      await requireOkResponse(stripe.subscriptionSchedules.release(schedule.id));
    return;
  }
  if (renewal) return await writeDueRenewal(ctx, stripe, { subject, renewal, plans }, retrieve);

  const prices = await matchPrices(
    stripe,
    { ...(await withEarlierPrices(ctx, accountId, plan)), fee: undefined },
    features,
    await listActiveMeters(stripe),
  );
  const items = itemsOf(plan, prices, seats);
  const subscription = await retrieve();
  if (subscription.metadata[UPGRADE_METADATA_KEY] !== planKey) return;
  await flushUsage(ctx, accountId);
  const listedIds = plans.flatMap(({ stripePriceIds = [] }) => stripePriceIds);
  await swapItems(stripe, feeOrUsagePartOf(buildItemChange(subscription, items, listedIds), "usage"));
}

/**
 * Returns the plan with the prices that the subscriber had on it earlier in this cycle, if any. A subscriber that
 * returns to a plan within a cycle keeps those prices.
 */
export async function withEarlierPrices(
  ctx: ActionCtx,
  accountId: UnfinishedChange["accountId"],
  plan: LocalPlan,
): Promise<LocalPlan> {
  const request = { accountId, plan: plan.key, nowMs: Date.now() };
  const earlier: Pick<LocalPlan, "fee" | "prices"> | null = await ctx.runQuery(
    internal.model.subscriptions.changes.quotes.earlierPrices,
    request,
  );
  return earlier === null ? plan : { ...plan, ...earlier };
}

/**
 * Reports all of the account's usage to Stripe, and throws if it cannot. Call it before replacing prices, because
 * Stripe bills usage at the price in force when it is sent.
 */
export async function flushUsage(
  ctx: ActionCtx,
  accountId: UnfinishedChange["accountId"],
  blocked: string = "The prices cannot change",
): Promise<void> {
  await reportNow(ctx, accountId);
  const error: string | null = await ctx.runQuery(internal.model.subscriptions.changes.usage.reportError, {
    accountId,
    nowMs: Date.now(),
  });
  if (error !== null) throwStripeApiError(error, `${blocked} until the usage so far is reported: `);
}
