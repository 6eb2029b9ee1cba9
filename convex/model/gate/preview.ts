import { previewAdmission } from "../../../lib/gate/admit";
import { budgetAfterExpiry, EXPIRE_BATCH_MAX } from "../../../lib/gate/expire";
import type { AdmissionRequest } from "../../../lib/gate/request";
import { type Budget, FEATURE_TOKENS, NOTHING_YET } from "../../../lib/gate/types";
import { cycleAt } from "../../../lib/billing/cycle";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { withEarliestLease } from "./refusals";
import { findBilling, findBudget, findLapsedJobs, findLimit } from "../../lib/lookups";
import { findBlock } from "../operations/settings";

/** The budget as the sweeper will leave it: jobs whose lease has ended hold nothing any more. */
export async function budgetOnPaper(
  ctx: QueryCtx,
  accountId: Id<"accounts">,
  cycle: string,
  nowMs: number,
): Promise<Budget> {
  const lapsed = await findLapsedJobs(ctx, accountId, nowMs, EXPIRE_BATCH_MAX);
  const row = await findBudget(ctx, accountId, FEATURE_TOKENS, cycle);
  return budgetAfterExpiry(row ?? NOTHING_YET, cycle, lapsed, nowMs);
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
  const budget = await budgetOnPaper(ctx, account._id, cycle.name, nowMs);
  const decision = previewAdmission(request, {
    nowMs,
    cycle,
    provider: account.provider,
    rate: await findBilling(ctx, account._id),
    limit: await findLimit(ctx, account._id),
    budget,
  });
  if (decision.kind !== "refused") return { decision, budget, refusal: null };
  const refusal = await withEarliestLease(ctx, account._id, cycle.name, nowMs, decision.refusal);
  return { decision, budget, refusal };
}
