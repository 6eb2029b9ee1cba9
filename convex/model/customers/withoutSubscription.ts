import { mergedStream, type QueryStream, stream } from "convex-helpers/server/stream";
import { isFreePlan } from "../../../lib/rules/billing/prices";
import { usesStripeSubscriptions } from "../../../lib/providers/stripe/settings";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import schema from "../../schema";
import { listPlans } from "../catalog/plans";
import { collectorOf } from "../providers/collector";

/*
 * Lists paying customers that have no Stripe subscription. This is separate from collector.ts because `stream` imports
 * the whole schema, which most importers of collector.ts do not need.
 */

/**
 * Streams the customers that have a paid plan but no Stripe subscription, newest first. The seller must invoice these
 * customers. If `planKey` is given, only that plan is covered. Returns null if no customer can match.
 *
 * `uninvoiced` leaves out the contracts. It matches nobody unless the installation sells a plan through Stripe, because
 * the seller otherwise knows that it invoices everyone.
 */
export async function accountsWithoutSubscription(
  ctx: Pick<QueryCtx, "db">,
  only: "no_subscription" | "uninvoiced",
  planKey?: string,
): Promise<QueryStream<Doc<"accounts">> | null> {
  const plans = await listPlans(ctx);
  const sellsPlans =
    usesStripeSubscriptions(process.env) && plans.some((plan) => plan.stripePriceIds?.length);
  if (only === "uninvoiced" && !sellsPlans) return null;
  const streams = plans
    .filter((plan) => !isFreePlan(plan) && plan.key === (planKey ?? plan.key))
    .map(({ key }) => {
      const accounts = stream(ctx.db, schema).query("accounts");
      const ofPlan =
        only === "uninvoiced"
          ? accounts.withIndex("by_contract", (q) =>
              q
                .eq("isContract", undefined)
                .eq("stripeSubscription", undefined)
                .eq("localPlanKey", key)
                .eq("deletedAtMs", null),
            )
          : accounts.withIndex("by_subscription_plan", (q) =>
              q.eq("stripeSubscription", undefined).eq("localPlanKey", key).eq("deletedAtMs", null),
            );
      return ofPlan.order("desc");
    });
  if (streams.length === 0) return null;
  return mergedStream(streams, ["_creationTime", "_id"]).filterWith(
    async (account) => collectorOf(account) === "seller",
  );
}
