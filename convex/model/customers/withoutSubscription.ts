import { mergedStream, type QueryStream, stream } from "convex-helpers/server/stream";
import { isFreePlan } from "../../../lib/rules/billing/prices";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import schema from "../../schema";
import { listPlans } from "../catalog/plans";
import { collectorOf } from "../providers/collector";

/* Apart from collector.ts, because a stream loads the whole schema, and most modules that show a customer need none. */

/** The customers on a paid plan, or on the one with `planKey`, that the seller has to invoice. Newest first. Null without such a plan. */
export async function accountsWithoutSubscription(
  ctx: Pick<QueryCtx, "db">,
  planKey?: string,
): Promise<QueryStream<Doc<"accounts">> | null> {
  const streams = (await listPlans(ctx))
    .filter((plan) => !isFreePlan(plan) && plan.key === (planKey ?? plan.key))
    .map(({ key }) =>
      stream(ctx.db, schema)
        .query("accounts")
        .withIndex("by_subscription_plan", (q) =>
          q.eq("stripeSubscription", undefined).eq("localPlanKey", key).eq("deletedAtMs", null),
        )
        .order("desc"),
    );
  if (streams.length === 0) return null;
  return mergedStream(streams, ["_creationTime", "_id"]).filterWith(
    async (account) => collectorOf(account) === "seller",
  );
}
