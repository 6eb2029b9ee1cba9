import { FEATURE_TOKENS, FEATURES_MAX } from "../../../lib/billing/features";
import { isAtProvider, NO_PLAN } from "../../../lib/billing/provider";
import { applyRead, emptyLimitRow, type LimitRow } from "../../../lib/gate/limit-cache";
import type { Entitlement } from "../../../lib/kinde/entitlements";
import { limitOf } from "../../../lib/kinde/feature-limit";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { findFixedLimit, findLimit } from "../../lib/lookups";
import { gatedFeatures } from "../catalog/features";
import { findLocalPlan } from "../catalog/plans";

/**
 * The limit that the gate checks: the customer's own, else the local plan's, else the cached one from the provider.
 * Local limits are read in the caller's transaction, so they are never stale.
 */
export async function currentLimit(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
  feature: string,
  nowMs: number,
): Promise<LimitRow | null> {
  // The token limit of an operator-created account is cached too: the API promises that it outlives its removal.
  const isCached = account.externalId === undefined && (isAtProvider(account) || feature === FEATURE_TOKENS);
  if (isCached) return await findLimit(ctx, account._id, feature);

  const empty = emptyLimitRow("fixed");
  const own = await findFixedLimit(ctx, account._id, feature);
  if (own !== null) return { ...empty, limitUnits: own.limitUnits, readAtMs: nowMs };
  if (isAtProvider(account)) return await findLimit(ctx, account._id, feature);

  const plan = account.localPlanKey === undefined ? null : await findLocalPlan(ctx, account.localPlanKey);
  if (plan === null) return { ...empty, refreshFailedAtMs: nowMs, refreshFailure: NO_PLAN };
  // As with Kinde, a plan that omits a feature does not include it.
  const limitUnits = Object.hasOwn(plan.limits, feature) ? (plan.limits[feature] ?? null) : 0;
  return { ...empty, limitUnits, planKey: plan.key, readAtMs: nowMs };
}

/** After a plan change, every cached limit of the account must be read again. */
export async function invalidateLimits(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  nowMs: number,
): Promise<void> {
  const rows = await ctx.db
    .query("limits")
    .withIndex("by_account_feature", (q) => q.eq("accountId", accountId))
    .take(FEATURES_MAX);
  for (const row of rows) await ctx.db.patch(row._id, { refreshRequiredAtMs: nowMs });
}

/** One response from the provider has the limits of all features, so one refresh updates them all. */
export async function storeOtherLimits(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  read: { feature: string; sentAtMs: number; planKey: string | null; entitlements: readonly Entitlement[] },
  nowMs: number,
): Promise<void> {
  for (const feature of await gatedFeatures(ctx)) {
    if (feature === read.feature) continue;
    const limit = limitOf(read.entitlements, feature);
    const stored = await findLimit(ctx, account._id, feature);
    const row = stored ?? emptyLimitRow(account.provider);
    // No lease has fence -1, so a refresh of this feature that is in progress keeps its lease.
    const change = applyRead(
      row,
      { ...read, fence: -1, limitUnits: limit.kind === "none" ? 0 : limit.limitUnits },
      nowMs,
    );
    if (stored === null)
      await ctx.db.insert("limits", { accountId: account._id, feature, ...row, ...change });
    else await ctx.db.patch(stored._id, change);
  }
}

export function ownLimits(
  ctx: Pick<QueryCtx, "db">,
  accountId: Id<"accounts">,
): Promise<Doc<"fixedLimits">[]> {
  return ctx.db
    .query("fixedLimits")
    .withIndex("by_account_feature", (q) => q.eq("accountId", accountId))
    .take(FEATURES_MAX);
}
