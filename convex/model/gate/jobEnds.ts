import { decideExpire, EXPIRE_BATCH_MAX } from "../../../lib/gate/expire";
import { viewJob } from "../../../lib/gate/job-view";
import { decideSettle, type SettleDecision } from "../../../lib/gate/settle";
import type { EndedStatus } from "../../../lib/billing/job-status";
import { must } from "../../../lib/shared/assert";
import { UNITS_MAX } from "../../../lib/shared/units";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { queueWebhook } from "../alerts/queue";
import { openReview } from "../operations/reviews";
import { findBudget, findLapsedJobs } from "../../lib/lookups";
import { SettlementWrites } from "./settlementWrites";

/** How a job ends: the one writer of ended jobs, of returned holds and of ledger entries for tokens. */

/** A job could not be ended because its rows contradict each other. A fault of ours, so it is thrown to callers. */
export class BrokenJobError extends Error {
  override readonly name = "BrokenJobError";
}

/**
 * Ends a running job and returns it as it is then stored. `charged` are fields that a charge of the same transaction
 * changed and nobody has written yet. With `shared`, the caller saves the budget and the ledger entry.
 */
export async function endJob(
  ctx: MutationCtx,
  job: Doc<"jobs">,
  end: { status: Exclude<EndedStatus, "expired">; reportedUnits: number; nowMs: number },
  charged: Partial<Doc<"jobs">> = {},
  shared?: SettlementWrites,
): Promise<Doc<"jobs">> {
  const writes = shared ?? new SettlementWrites(ctx, end.nowMs);
  const budget = await writes.budget(job);
  const current = { ...job, ...charged };
  const decision = decideSettle(current, budget, end);
  if (decision.kind === "broken") throw new BrokenJobError(`job ${job._id}: ${decision.reason}`);
  const ended = await writeEnd(
    ctx,
    writes,
    job,
    must(budget, "a settled job has a budget"),
    decision,
    charged,
  );
  if (shared === undefined) await writes.save();
  return ended;
}

/** Ends a job whose lease is over. Null when it is not, "broken" when its rows contradict each other. */
export async function expireJob(
  ctx: MutationCtx,
  job: Doc<"jobs">,
  nowMs: number,
): Promise<Doc<"jobs"> | "broken" | null> {
  const writes = new SettlementWrites(ctx, nowMs);
  const budget = await writes.budget(job);
  const decision = decideExpire(job, budget, nowMs);
  if (decision === null) return null;
  if (decision.kind === "broken" || budget === null) {
    const reason = decision.kind === "broken" ? decision.reason : "no budget row";
    await openReview(ctx, {
      kind: "broken_job",
      subject: job._id,
      accountId: job.accountId,
      detail: reason,
      nowMs,
    });
    return "broken";
  }
  const ended = await writeEnd(ctx, writes, job, budget, decision);
  await writes.save();
  const account = must(await ctx.db.get(job.accountId), `account of job ${job._id} is missing`);
  await queueWebhook(ctx, { type: "job.expired", account, data: { job: viewJob(job._id, ended) }, nowMs });
  return ended;
}

/** Settles ended leases of an account, so that they do not count as held. Returns how many gave their hold back. */
export async function expireLapsedJobs(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  nowMs: number,
): Promise<number> {
  let expired = 0;
  for (const job of await findLapsedJobs(ctx, accountId, nowMs, EXPIRE_BATCH_MAX)) {
    const ended = await expireJob(ctx, job, nowMs);
    if (ended !== null && ended !== "broken") expired += 1;
  }
  return expired;
}

async function writeEnd(
  ctx: MutationCtx,
  writes: SettlementWrites,
  job: Doc<"jobs">,
  budget: Doc<"budgets">,
  decision: Extract<SettleDecision, { kind: "ended" }>,
  charged: Partial<Doc<"jobs">> = {},
): Promise<Doc<"jobs">> {
  const patch = { ...charged, ...decision.end, runnerStepId: null };
  await ctx.db.patch(job._id, patch);
  const { overCapUnits, endedAtMs } = decision.end;
  const after =
    overCapUnits === 0
      ? decision.budget
      : { ...decision.budget, overCapUnits: tally(budget.overCapUnits, overCapUnits) };
  const entry = {
    key: job._id,
    units: decision.entryUnits,
    atMs: endedAtMs,
    sinceMs: job.startedAtMs,
    origin: { kind: "job" as const, jobId: job._id },
    budgetCycle: job.cycle,
  };
  writes.add(budget, after, decision.entryUnits > 0 ? entry : null);
  return { ...job, ...patch };
}

/** Keeps usage that was reported after the job had ended. It is not billed, because the hold was already returned. */
export async function addLateUnits(ctx: MutationCtx, job: Doc<"jobs">, units: number): Promise<Doc<"jobs">> {
  const lateUnits = tally(job.lateUnits, units);
  await ctx.db.patch(job._id, { lateUnits });
  const budget = await findBudget(ctx, job.accountId, job.feature, job.cycle);
  if (budget !== null) await ctx.db.patch(budget._id, { lateUnits: tally(budget.lateUnits, units) });
  return { ...job, lateUnits };
}

/** Unbilled units are informational, so their sum saturates instead of failing a settlement. */
function tally(before: number | undefined, units: number): number {
  return Math.min(UNITS_MAX, (before ?? 0) + units);
}
