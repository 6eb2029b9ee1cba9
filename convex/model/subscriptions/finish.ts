import type { Stripe } from "stripe";
import { must } from "../../../lib/shared/assert";
import { changeAtPeriodEnd, changeTo, partOf, resume, swapItems } from "../../../lib/stripe/changes";
import { checked, listActiveMeters } from "../../../lib/stripe/client";
import { itemsOf, matchPrices } from "../../../lib/stripe/prices";
import { expanded } from "../../../lib/stripe/reads";
import { withSeats } from "../../../lib/stripe/schedules";
import { UPGRADE_MARK } from "../../../lib/stripe/subscriptions";
import { internal } from "../../_generated/api";
import type { ActionCtx } from "../../_generated/server";
import { reportOne } from "../metering/reportRun";
import type { Unfinished } from "./unfinished";

/** Does what a read found unfinished. It retrieves the subscription first, because a concurrent read can have done it. */
export async function finishChange(
  ctx: ActionCtx,
  stripe: Stripe,
  { accountId, subscriptionId, planKey, seats, move }: Unfinished,
): Promise<void> {
  const { requests, unfinished } = internal.model.subscriptions;
  const { plans, features } = await ctx.runQuery(requests.catalog, {});
  const plan = must(
    plans.find(({ key }) => key === planKey),
    `the plan ${planKey} is missing`,
  );
  const retrieve = (): Promise<Stripe.Subscription> =>
    checked(stripe.subscriptions.retrieve(subscriptionId, { expand: ["schedule"] }));
  if (move !== undefined) {
    const subscription = await retrieve();
    const schedule = expanded(subscription.schedule);
    const isScheduled = schedule?.phases.at(-1)?.end_date !== schedule?.current_phase?.end_date;
    if (isScheduled || subscription.cancel_at !== null || subscription.cancel_at_period_end) return;
    await resume(stripe, subscription);
    return await changeAtPeriodEnd(
      stripe,
      changeTo(subscription, withSeats(move, seats), plan.stripePriceIds),
    );
  }

  const prices = await matchPrices(
    stripe,
    { ...plan, fee: undefined },
    features,
    await listActiveMeters(stripe),
  );
  const items = itemsOf(plan, prices, seats);
  const subscription = await retrieve();
  if (subscription.metadata[UPGRADE_MARK] !== planKey) return;
  // Stripe prices an event by the time that it is sent, so usage at the old prices must arrive first.
  await reportOne(ctx, accountId);
  const error: string | null = await ctx.runQuery(unfinished.reportError, { accountId, nowMs: Date.now() });
  if (error !== null) throw new Error(`The upgrade waits for usage that could not be reported: ${error}`);
  const listedIds = plans.flatMap(({ stripePriceIds = [] }) => stripePriceIds);
  await swapItems(stripe, partOf(changeTo(subscription, items, listedIds), "usage"));
}
