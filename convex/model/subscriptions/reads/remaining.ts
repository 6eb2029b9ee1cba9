import { type Infer, v } from "convex/values";
import { isYearly } from "../../../../lib/rules/pricing/fees";
import { storedRenewalValidator } from "../../../../lib/providers/stripe/renewals";
import { planAndSeatsOf, subscribedPlans } from "../../../../lib/providers/stripe/subscriptions";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { listPlansAndAddOns } from "../../catalog/plans";
import { saveRenewalAfterRead, waitsForWrite } from "../renewals/record";

/**
 * Finds subscription changes that Holdfast still has to complete at Stripe. They are detected whenever the subscription
 * is read, because a change can be waiting for a payment that comes hours later.
 */

export const unfinishedChangeValidator = v.object({
  accountId: v.id("accounts"),
  subscriptionId: v.string(),
  planKey: v.string(),
  seats: v.number(),
  /** The renewal to write. If no work is named, the metered items must be replaced after an upgrade. */
  renewal: v.optional(storedRenewalValidator),
  /** Set if the subscription's completed schedule must be released. */
  releases: v.optional(v.literal(true)),
  /** Set if the subscription must be ended, because its fee can no longer be paid. */
  ends: v.optional(v.literal(true)),
});
export type UnfinishedChange = Infer<typeof unfinishedChangeValidator>;

export async function findUnfinishedChange(
  ctx: MutationCtx,
  reads: Doc<"stripeReads">,
  nowMs: number,
): Promise<UnfinishedChange | null> {
  const { accountId, subscriptions = [] } = reads;
  const plans = await listPlansAndAddOns(ctx);
  if (accountId === undefined) return null;
  for (const { id, items, mustEnd } of subscriptions) {
    const sold = mustEnd && planAndSeatsOf(items, plans);
    if (sold) return { accountId, subscriptionId: id, ...sold, ends: true };
  }
  const [deciding] = subscribedPlans(subscriptions, plans, nowMs);
  if (deciding === undefined || (await waitsForWrite(ctx, reads, nowMs))) return null;
  const { subscription, planKey, seats } = deciding;
  const work = { accountId, subscriptionId: subscription.id, planKey, seats };
  // The renewal comes first, because replacing the metered items can wait for hours.
  const renewal = await saveRenewalAfterRead(ctx, reads, deciding, plans, nowMs);
  if (renewal !== undefined) return { ...work, renewal };
  if (subscription.upgradeKey === planKey) return work;
  // Release a completed subscription schedule only on a yearly plan. On a monthly plan, it was created by the seller
  // and not by Holdfast.
  const plan = plans.find(({ key }) => key === planKey);
  return subscription.hasSpentSchedule && isYearly(plan) ? { ...work, releases: true } : null;
}
