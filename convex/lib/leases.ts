import type { SchedulableFunctionReference } from "convex/server";
import { isDue } from "../../lib/shared/due";
import type { Doc } from "../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../_generated/server";

/** The tables whose rows an action leases while it calls Stripe. */
type LeasedTable = "autoTopUps" | "invoiceReads";

/**
 * Returns the row that has been due longest and is not leased. Returns null if there is none, or if `runsMax` rows are
 * already leased.
 */
export async function findNextDueRow<Table extends LeasedTable>(
  ctx: Pick<QueryCtx, "db">,
  table: Table,
  runsMax: number,
  nowMs: number,
): Promise<Doc<Table> | null> {
  const isRunning = ({ leasedUntilMs = 0 }: Doc<LeasedTable>): boolean => !isDue(leasedUntilMs, nowMs);
  const leased = await ctx.db
    .query<LeasedTable>(table)
    .withIndex("by_lease", (q) => q.gt("leasedUntilMs", nowMs))
    .take(runsMax);
  if (leased.filter(isRunning).length === runsMax) return null;
  const due = await ctx.db
    .query<LeasedTable>(table)
    .withIndex("by_due", (q) => q.gte("dueAtMs", 0).lte("dueAtMs", nowMs))
    .take(runsMax);
  return (due.find((row) => !isRunning(row)) as Doc<Table> | undefined) ?? null;
}

/**
 * Leases a row to a new run, and returns that run's number. It also schedules `run` for the lease's end, when the row
 * is due again, because a run that dies schedules no successor.
 */
export async function claimRow(
  ctx: MutationCtx,
  row: Doc<LeasedTable>,
  leasedUntilMs: number,
  run: SchedulableFunctionReference,
): Promise<number> {
  const number = row.number + 1;
  await ctx.db.patch(row._id, { number, leasedUntilMs, dueAtMs: leasedUntilMs });
  await ctx.scheduler.runAt(leasedUntilMs, run, {});
  return number;
}
