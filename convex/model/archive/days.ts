import {
  type ArchivedDay,
  type DeletionBatch,
  dayEndMs,
  KEEP_DAYS_MIN,
  type DayFileRecord,
} from "../../../lib/rules/archive/rules";
import { DAY_MS } from "../../../lib/shared/durations";
import { dayName } from "../../../lib/shared/instant";
import { checkUnits } from "../../../lib/shared/units";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { lastArchivedDay } from "../records/archiveCut";
import { writeAuditLog } from "../records/auditLog";
import { nextDayMs } from "./lines";

/** The record of archived days. They are added in order, and only the last can be unfinished. */

type Reader = Pick<QueryCtx, "db">;

/**
 * The maximum number of archived days listed. This covers over twenty years, and is within Convex's limit on the length
 * of an array.
 */
const DAYS_LISTED_MAX = 8_000;

export function viewDay({ dayMs, sha256, lines, doneLines, keptLines }: ArchivedDay): ArchivedDay {
  return { dayMs, sha256, lines, doneLines, keptLines };
}

export async function listDays(ctx: Reader): Promise<ArchivedDay[]> {
  const newest = await ctx.db.query("archives").withIndex("by_day").order("desc").take(DAYS_LISTED_MAX);
  return newest.toReversed().map(viewDay);
}

export async function recordDay(
  ctx: MutationCtx,
  file: DayFileRecord,
  actor: string,
  nowMs: number,
): Promise<ArchivedDay> {
  const { dayMs, sha256, lines } = file;
  const last = await lastArchivedDay(ctx);
  if (last?.dayMs === dayMs && last.sha256 === sha256) return viewDay(last);
  const outOfRange = checkUnits("lines", lines);
  if (outOfRange !== null) refuse("invalid", outOfRange.message);
  if (dayEndMs(file) > nowMs - KEEP_DAYS_MIN * DAY_MS)
    refuse("invalid", `A day can be archived ${KEEP_DAYS_MIN} days after its end`);
  const unfinished = last !== null && last.doneLines < last.lines ? last : null;
  if (unfinished !== null && (unfinished.dayMs !== dayMs || unfinished.sha256 !== file.replaces))
    refuse("invalid", `The archive of ${dayName(unfinished.dayMs)} must be finished first`);
  if (unfinished === null && dayMs !== (await nextDayMs(ctx, dayEndMs(last))))
    refuse("invalid", "This is not the next day to archive. Another run may have archived it");
  const day = { dayMs, sha256, lines, doneLines: 0, keptLines: 0 };
  if (unfinished === null) await ctx.db.insert("archives", { ...day, marksAccounts: true });
  else await ctx.db.patch(unfinished._id, day);
  const lost = unfinished && {
    lostFile: unfinished.sha256,
    lostLines: unfinished.doneLines - unfinished.keptLines,
  };
  const details = { day: dayName(dayMs), lines, ...lost };
  await writeAuditLog(ctx, { actor, action: "day_archived", accountId: null, details, nowMs });
  return day;
}

/**
 * Returns the archived day that a batch belongs to. The batch must not skip any lines of the day's file, but may repeat
 * lines that were already processed.
 */
export async function requireDay(
  ctx: Reader,
  { dayMs, sha256, offset, lines }: DeletionBatch,
): Promise<Doc<"archives">> {
  const day = await lastArchivedDay(ctx);
  if (day?.dayMs !== dayMs || day.sha256 !== sha256)
    refuse("invalid", "This is not the file that was recorded last");
  if (offset > day.doneLines || offset + lines.length > day.lines)
    refuse("invalid", `The file has ${day.lines} lines, and the next offset is ${day.doneLines}`);
  return day;
}
