import { v } from "convex/values";

import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import { internalMutation, type MutationCtx, type QueryCtx } from "../../_generated/server";
import { agreementsOf } from "../../lib/lookups";
import { reviewLateUsage, REVIEW_WITHDRAWAL_REASONS } from "../ledger/meterReviews";
import { ledgerUnitsOf, meterAndAccount, metersOfAccount } from "../ledger/meterState";
import { withdrawReview } from "../reviews/findings";
import { newestReview } from "../reviews/reads";
import { AccountReader } from "../pricing/reader";
import { lacksProviderPlan } from "../pricing/missingPlan";

export const experimental_reuseContext = true;

/*
 * Opens reviews for usage that has no known billing agreement and therefore appears on no invoice. Either the customer
 * had no plan, or every event about the agreement was lost. The reconciler opens the review instead of the reporter,
 * because the agreement usually becomes known within minutes.
 */

export const review = internalMutation({
  args: { meterId: v.id("meters") },
  returns: v.null(),
  handler: async (ctx, { meterId }) => {
    const nowMs = Date.now();
    const meter = must(await ctx.db.get(meterId), `meter ${meterId} is gone`);
    // Usage can continue after a cancellation. Once an operator has decided about it, open no new
    // review until the cycle ends or a plan starts.
    const isCovered =
      nowMs < meter.cycleEndMs &&
      (await newestReview(ctx, "late_usage", meter._id, "decided")) !== null &&
      agreementAt(await agreementsOf(ctx, meter.accountId), nowMs) === null;
    if (!isCovered) await reviewUnbilled(ctx, meter, nowMs);
    return null;
  },
});

/** Keeps an open review current, and withdraws it once the usage has moved to a billing agreement (subscription). */
export async function refreshUnbilledReview(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  nowMs: number,
): Promise<void> {
  if ((await newestReview(ctx, "late_usage", meter._id, "open")) !== null)
    await reviewUnbilled(ctx, meter, nowMs);
}

async function reviewUnbilled(ctx: MutationCtx, meter: Doc<"meters">, nowMs: number): Promise<void> {
  const ledgerUnits = await ledgerUnitsOf(ctx, meter._id);
  if (ledgerUnits === 0)
    return await withdrawReview(
      ctx,
      "late_usage",
      meter._id,
      REVIEW_WITHDRAWAL_REASONS.nothingToReport,
      nowMs,
    );
  const { account } = await meterAndAccount(ctx, meter._id);
  // Short links keep redirecting without a plan, and no decision could bill those clicks.
  if (meter.feature === FEATURE_CLICKS && ledgerUnits > 0 && (await lacksProviderPlan(ctx, account)))
    return await withdrawReview(ctx, "late_usage", meter._id, REVIEW_WITHDRAWAL_REASONS.noPlan, nowMs);
  const reader = new AccountReader(ctx, account, nowMs);
  await reviewLateUsage(reader, meter, { sentUnits: 0, maybeSentUnits: null });
}

/** The clicks of all cycles that no agreement bills. It is 0 while the customer has a plan, because reviews then cover them. */
export async function unbilledClicksOf(ctx: Pick<QueryCtx, "db">, account: Doc<"accounts">): Promise<number> {
  if (!(await lacksProviderPlan(ctx, account))) return 0;
  let clicks = 0;
  for (const { _id, feature, agreementId } of await metersOfAccount(ctx, account._id))
    if (feature === FEATURE_CLICKS && agreementId === null)
      clicks += Math.max(0, await ledgerUnitsOf(ctx, _id));
  return clicks;
}
