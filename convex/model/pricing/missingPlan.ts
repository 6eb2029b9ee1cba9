import { FEATURE_TOKENS } from "../../../lib/rules/billing/features";
import { hasExternalProvider, NO_PLAN_REASON } from "../../../lib/rules/billing/provider";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { agreementsOf, findLimit } from "../../lib/lookups";

/**
 * Whether a provider's customer has cancelled its plan, or has never chosen one. `account.planKey` cannot show this,
 * because it falls back to the free plan, whose reminder credits such a customer gets.
 */
export async function lacksProviderPlan(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
): Promise<boolean> {
  if (!hasExternalProvider(account)) return false;
  const { _id: accountId, planSetBy } = account;
  if (planSetBy !== null && (await findPlanFact(ctx, account))?.planKey !== null) return false;
  // The provider may list an agreement whose events were lost.
  const agreements = await agreementsOf(ctx, accountId);
  if (agreements.some(({ untilMs }) => untilMs === null)) return false;
  if (planSetBy !== null) return true;
  const { noAgreementAtMs } = account;
  if (noAgreementAtMs !== undefined && agreements.every(({ untilMs }) => untilMs! <= noAgreementAtMs))
    return true;
  const limit = await findLimit(ctx, accountId, FEATURE_TOKENS);
  return limit?.planKey === null && (limit.limitUnits === 0 || limit.refreshFailure === NO_PLAN_REASON);
}

/** Returns the billing event that set `account.planKey`. */
export async function findPlanFact(
  ctx: Pick<QueryCtx, "db">,
  { _id: accountId, planSetBy }: Doc<"accounts">,
): Promise<Doc<"planChanges"> | null> {
  if (planSetBy === null) return null;
  return await ctx.db
    .query("planChanges")
    .withIndex("by_account_event", (q) => q.eq("accountId", accountId).eq("eventId", planSetBy))
    .first();
}
