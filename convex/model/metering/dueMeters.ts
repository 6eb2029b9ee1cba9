import { v } from "convex/values";
import { MARKS_PER_ROUND } from "../../../lib/ledger/report-state";
import { isDue, lastDueMs } from "../../../lib/shared/due";
import type { Id } from "../../_generated/dataModel";
import { internalQuery, type QueryCtx } from "../../_generated/server";
import { findMark, metersOfAccount, reportStateOf } from "../ledger/meterState";

export const experimental_reuseContext = true;

/** The reporter's queue: meters with a due mark, and meters whose sender's lease has expired. */

type Reader = Pick<QueryCtx, "db">;

export const list = internalQuery({
  args: { nowMs: v.number(), accountId: v.union(v.id("accounts"), v.null()) },
  returns: v.array(v.id("meters")),
  handler: (ctx, { nowMs, accountId }) =>
    accountId === null ? dueMeters(ctx, nowMs, MARKS_PER_ROUND) : dueMetersOfAccount(ctx, accountId, nowMs),
});

/** Expired leases, then the oldest marks, then whatever was postponed by a clock that has since been set back. */
export async function dueMeters(ctx: Reader, nowMs: number, countMax: number): Promise<Id<"meters">[]> {
  const reports = () => ctx.db.query("reports");
  const marks = () => ctx.db.query("marks");
  const latestMs = lastDueMs(nowMs);
  const ranges = [
    reports().withIndex("by_lease", (q) => q.gt("leaseExpiresAtMs", 0).lte("leaseExpiresAtMs", nowMs)),
    marks().withIndex("by_due", (q) => q.lte("dueAtMs", nowMs)),
    reports().withIndex("by_lease", (q) => q.gt("leaseExpiresAtMs", latestMs)),
    marks().withIndex("by_due", (q) => q.gt("dueAtMs", latestMs)),
  ];
  const due = new Set<Id<"meters">>();
  for (const range of ranges) for (const { meterId } of await range.take(countMax)) due.add(meterId);
  return [...due].slice(0, countMax);
}

async function dueMetersOfAccount(
  ctx: Reader,
  accountId: Id<"accounts">,
  nowMs: number,
): Promise<Id<"meters">[]> {
  const due: Id<"meters">[] = [];
  for (const { _id } of await metersOfAccount(ctx, accountId)) {
    const dueAtMs =
      (await findMark(ctx, _id))?.dueAtMs ?? (await reportStateOf(ctx, _id)).pending?.leaseExpiresAtMs;
    if (dueAtMs !== undefined && isDue(dueAtMs, nowMs)) due.push(_id);
  }
  return due.slice(0, MARKS_PER_ROUND);
}
