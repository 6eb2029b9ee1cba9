import { type Infer, type ObjectType, v } from "convex/values";
import { negateParts, type Parts, sumParts, usageOf } from "../../../lib/ledger/parts";
import { must } from "../../../lib/shared/assert";
import { eventEntryKey, lateEventKey } from "../../../lib/usage/event";
import type { Doc } from "../../_generated/dataModel";
import { type Principal, refuse } from "../../lib/functions";
import { findOwnJob } from "../../lib/lookups";
import type { UnitOfWork } from "../gate/unitOfWork";
import { recordRefund } from "../ledger/reversals";
import { findEntryByKey } from "../ledger/entries";
import { recordAct } from "../records/auditLog";
import { withRefundWindow } from "../records/archiveCut";

export const refundArgs = { jobId: v.optional(v.string()), eventKey: v.optional(v.string()) };

export const refundResultValidator = v.object({
  refund: v.object({
    feature: v.string(),
    /** The cycle whose budget paid. */
    cycle: v.string(),
    refundedUnits: v.number(),
    units: v.number(),
    includedUnits: v.number(),
    prepaidUnits: v.number(),
  }),
  replayed: v.boolean(),
});
type RefundResult = Infer<typeof refundResultValidator>;

/**
 * Reverses one job or event, once, into the rows that paid for it. Units that return to an expired grant, an ended
 * window or a past cycle lapse with it.
 */
export async function refundUsage(
  unit: UnitOfWork,
  { actor, isService }: Principal,
  { jobId, eventKey }: ObjectType<typeof refundArgs>,
): Promise<RefundResult> {
  if (!isService) refuse("forbidden", "A refund needs a service key");
  if ((jobId === undefined) === (eventKey === undefined)) refuse("invalid", "Send either jobId or eventKey");
  if (jobId === undefined) return await reverseEntry(unit, await requireEvent(unit, eventKey ?? ""), actor);
  const job =
    (await findOwnJob(unit.ctx, unit.account._id, jobId)) ??
    refuse("not_found", await withRefundWindow(unit.ctx, "Job not found in this account"));
  if (job.status === "running")
    refuse("job_running", "The job has not been settled yet. Settle it, then refund it");
  // A job that used nothing has no entry, and one that outlived its lease can have a second.
  const results: RefundResult[] = [];
  for (const key of [job._id, eventEntryKey(unit.account._id, true, lateEventKey(job._id))]) {
    const entry = await findEntryByKey(unit.ctx, key);
    if (entry !== null) results.push(await reverseEntry(unit, entry, actor));
  }
  return {
    refund: viewRefund(job.feature, job.cycle, sumParts(results.map(({ refund }) => refund))),
    replayed: results.length > 0 && results.every(({ replayed }) => replayed),
  };
}

export async function reverseEntry(
  unit: UnitOfWork,
  entry: Doc<"entries">,
  actor: string,
): Promise<RefundResult> {
  const { ctx, nowMs } = unit;
  const { _id: correctsEntryId, accountId, feature } = entry;
  const budgetCycle = must(entry.budgetCycle, `entry ${correctsEntryId} has no budget`);
  const refund = viewRefund(feature, budgetCycle, entry);
  const key = await recordRefund(ctx, entry, nowMs);
  if (key === null) return { refund, replayed: true };

  const draws = await ctx.db
    .query("draws")
    .withIndex("by_entry", (q) => q.eq("entryKey", entry.key))
    .collect();
  const returned = draws.map(({ balanceId, units }) => ({ balanceId, units: -units }));
  const budget = await unit.budget(feature, budgetCycle);
  await unit.reverse(budget, key, negateParts(entry), returned);
  await unit.tallyAcrossCycles(budget, entry.cycle, -refund.refundedUnits);
  const details = { entryId: correctsEntryId, ...refund };
  await recordAct(ctx, { actor, action: "usage_refunded", accountId, details, nowMs });
  return { refund, replayed: false };
}

/** The service's own event with this key, or else the one that the customer recorded. */
async function requireEvent({ ctx, account }: UnitOfWork, key: string): Promise<Doc<"entries">> {
  return (
    (await findEntryByKey(ctx, eventEntryKey(account._id, true, key))) ??
    (await findEntryByKey(ctx, eventEntryKey(account._id, false, key))) ??
    refuse("not_found", await withRefundWindow(ctx, `No such usage event: ${JSON.stringify(key)}`))
  );
}

function viewRefund(feature: string, cycle: string, parts: Parts): RefundResult["refund"] {
  return { feature, cycle, refundedUnits: usageOf(parts), ...sumParts([parts]) };
}
