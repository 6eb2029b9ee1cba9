import type { PlanTerms } from "../../../lib/pricing/fields";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";

/** An edit writes only its plan. Work for each of the plan's customers follows in scheduled pages. */
export async function schedulePlanFollowUps(
  ctx: MutationCtx,
  before: Doc<"plans">,
  after: PlanTerms,
  nowMs: number,
): Promise<void> {
  if (before.fee === undefined && after.fee !== undefined) await scheduleFeeWatch(ctx, before.key, nowMs);
  const review = await ctx.db
    .query("reviews")
    .withIndex("by_kind_subject_status", (q) => q.eq("kind", "own_limits"))
    .first();
  if (review !== null) await ctx.scheduler.runAfter(0, internal.reviews.recheckOverrides, { cursor: null });
}

/** Makes sure that the statements of the plan's customers are announced, also without usage. */
export async function scheduleFeeWatch(ctx: MutationCtx, planKey: string, sinceMs: number): Promise<void> {
  await ctx.scheduler.runAfter(0, internal.statements.watchPlan, { planKey, sinceMs, cursor: null });
}
