import { type Infer, v } from "convex/values";
import { cycleAt } from "../../../lib/billing/cycle";
import { usableLimit } from "../../../lib/gate/limit-cache";
import { limitStateOf } from "../../../lib/gate/limit-state";
import { freeUnitsOf } from "../../../lib/gate/room";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findBudget } from "../../lib/lookups";
import { limitViewValidator } from "../../../lib/gate/validators";
import { cycleValidator, limitStateValidator } from "../../tables/validators";
import { gatedFeatures } from "../catalog/features";
import { currentLimit } from "../gate/limits";
import { budgetOnPaper } from "../gate/preview";

export const featureUsageValidator = v.object({
  feature: v.string(),
  cycle: cycleValidator,
  usedUnits: v.number(),
  heldUnits: v.number(),
  limitState: limitStateValidator,
  limit: v.union(limitViewValidator, v.null()),
  limitAgeMs: v.union(v.number(), v.null()),
  freeUnits: v.union(v.number(), v.null()),
  /** Unbilled work: reported after a job had ended, and reported beyond a job's hold. */
  lateUnits: v.number(),
  overCapUnits: v.number(),
});
type FeatureUsage = Infer<typeof featureUsageValidator>;

/** The current cycle of one feature. */
export async function featureUsage(
  ctx: QueryCtx,
  account: Doc<"accounts">,
  feature: string,
  nowMs: number,
): Promise<FeatureUsage> {
  const { name, startMs, endMs } = cycleAt(account.cycleAnchorMs, nowMs);
  const row = await currentLimit(ctx, account, feature, nowMs);
  const limit = row === null ? null : usableLimit(row, nowMs);
  const stored = await findBudget(ctx, account._id, feature, name);
  const budget = await budgetOnPaper(ctx, stored, nowMs);
  return {
    feature,
    cycle: { name, startMs, endMs },
    usedUnits: budget.usedUnits,
    heldUnits: budget.heldUnits,
    limitState: limitStateOf(limit),
    limit,
    limitAgeMs: limit === null ? null : Math.max(0, nowMs - limit.readAtMs),
    freeUnits: limit === null ? null : freeUnitsOf(limit.limitUnits, budget),
    lateUnits: stored?.lateUnits ?? 0,
    overCapUnits: stored?.overCapUnits ?? 0,
  };
}

export async function usageOfAllFeatures(
  ctx: QueryCtx,
  account: Doc<"accounts">,
  nowMs: number,
): Promise<FeatureUsage[]> {
  const features = await gatedFeatures(ctx);
  return await Promise.all(features.map((feature) => featureUsage(ctx, account, feature, nowMs)));
}
