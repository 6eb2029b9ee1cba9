import { previewAdmission } from "../../../lib/gate/admit";
import { budgetAfterExpiry, EXPIRE_BATCH_MAX } from "../../../lib/gate/expire";
import type { AdmissionRequest } from "../../../lib/gate/request";
import { type Budget, NOTHING_YET } from "../../../lib/gate/types";
import { cycleAt } from "../../../lib/billing/cycle";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { currentLimit } from "./limits";
import { withEarliestLease } from "./refusals";
import { findBilling, findBudget, findLapsedJobs } from "../../lib/lookups";
import { findBlock } from "../operations/settings";

/** The budget as the sweeper will leave it: jobs whose lease has ended hold nothing any more. */
export async function budgetOnPaper(
  ctx: QueryCtx,
  stored: Doc<"budgets"> | null,
  nowMs: number,
): Promise<Budget> {
  if (stored === null) return NOTHING_YET;
  const lapsed = await findLapsedJobs(ctx, stored.accountId, nowMs, EXPIRE_BATCH_MAX);
  return budgetAfterExpiry(
    stored,
    stored.cycle,
    lapsed.filter((job) => job.feature === stored.feature),
    nowMs,
  );
}

/** What an admission would answer, without a write: ended leases are settled on paper only. */
export async function previewJob(
  ctx: QueryCtx,
  account: Doc<"accounts">,
  request: AdmissionRequest,
  nowMs: number,
) {
  const block = await findBlock(ctx, account, nowMs);
  if (block !== null) return { decision: null, budget: NOTHING_YET, refusal: block };
  const cycle = cycleAt(account.cycleAnchorMs, nowMs);
  const { feature } = request;
  const budget = await budgetOnPaper(ctx, await findBudget(ctx, account._id, feature, cycle.name), nowMs);
  const decision = previewAdmission(request, {
    nowMs,
    cycle,
    provider: account.provider,
    rate: await findBilling(ctx, account._id),
    limit: await currentLimit(ctx, account, feature, nowMs),
    budget,
  });
  if (decision.kind !== "refused") return { decision, budget, refusal: null };
  const refusal = await withEarliestLease(
    ctx,
    account._id,
    { feature, cycle: cycle.name },
    nowMs,
    decision.refusal,
  );
  return { decision, budget, refusal };
}
