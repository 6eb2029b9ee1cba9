import type { PlanTerms } from "../../../lib/rules/pricing/fields";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { hasReview } from "../reviews/reads";

/** An edit writes only its plan. Work for each of the plan's customers follows in scheduled pages. */
export async function schedulePlanFollowUps(
  ctx: MutationCtx,
  before: Doc<"plans">,
  after: PlanTerms,
  nowMs: number,
): Promise<void> {
  if (before.fee === undefined && after.fee !== undefined) await scheduleFeeWatch(ctx, before.key, nowMs);
  if (await hasReview(ctx, "own_limits"))
    await ctx.scheduler.runAfter(0, internal.reviews.recheckOverrides, { cursor: null });
}

/** Makes sure that the statements of the plan's customers are announced, also without usage. */
export async function scheduleFeeWatch(ctx: MutationCtx, planKey: string, sinceMs: number): Promise<void> {
  await ctx.scheduler.runAfter(0, internal.statements.watchPlan, { planKey, sinceMs, cursor: null });
}
