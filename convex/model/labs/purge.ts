import { DAY_MS } from "../../../lib/shared/durations";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

/** A run is kept for this long, and the newest ones of each lab are kept at any rate. */
export const KEPT_MS = 30 * DAY_MS;
const NEWEST_KEPT = 20;

export async function oldestDue<Table extends "labRuns" | "engineRoomRuns">(
  ctx: Pick<QueryCtx, "db">,
  table: Table,
  nowMs: number,
): Promise<Doc<Table> | null> {
  const oldest = await ctx.db.query(table).first();
  if (oldest === null || nowMs - oldest.startedAtMs < KEPT_MS) return null;
  const newest = await ctx.db.query(table).order("desc").take(NEWEST_KEPT);
  return newest.some(({ _id }) => _id === oldest._id) ? null : oldest;
}
