import { BATCH_LINES_MAX, dayEndMs, type LinePage, type PageRequest } from "../../../lib/rules/archive/rules";
import { dayStartMs } from "../../../lib/rules/dashboard/totals";
import { DAY_MS } from "../../../lib/shared/durations";
import { isSameValue } from "../../../lib/shared/same-value";
import { eventEntryKey, lateEventKey } from "../../../lib/rules/usage/event";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuseCursor } from "../../lib/pagination";
import { refuse } from "../../lib/refuse";
import { findJobOfAccount } from "../../lib/lookups";
import { correctionsOf, findEntryByKey } from "../ledger/entries";

/** Builds the lines of a day's archive file, and decides which database rows may be deleted once they are in the file. */

type Reader = Pick<QueryCtx, "db">;

const SOURCES = ["entries", "jobs", "capWindows"] as const;
type Source = (typeof SOURCES)[number];

/**
 * How much later a cap window is archived than the entries from its day of creation. A window lasts up to 31 days, and
 * backdated usage can count against it for 35 more, so the delay must cover both.
 */
const WINDOW_DELAY_MS = 70 * DAY_MS;

/**
 * One line of an archive file: an entry with its job and draws (what it took from grants and cap windows), a job
 * without an entry, or a cap window. A line's rows are deleted together.
 */
export interface ArchiveLine {
  readonly entry?: Doc<"entries">;
  readonly job?: Doc<"jobs">;
  readonly draws?: Doc<"draws">[];
  readonly capWindow?: Doc<"capWindows">;
}

export async function firstRowTime({ db }: Reader, fromMs: number): Promise<number | null> {
  const times: number[] = [];
  for (const source of ["entries", "jobs"] as const) {
    const row = await db
      .query(source)
      .withIndex("by_creation_time", (q) => q.gte("_creationTime", fromMs))
      .first();
    if (row !== null) times.push(row._creationTime);
  }
  return times.length === 0 ? null : Math.min(...times);
}

export async function nextDayMs(ctx: Reader, fromMs: number): Promise<number | null> {
  const time = await firstRowTime(ctx, fromMs);
  return time === null ? null : dayStartMs(Math.floor(time));
}

/** Reads a page of lines from the first day since `fromMs` that has rows. The cursor names a table and a creation time. */
export async function readLines(
  ctx: Reader,
  { fromMs, beforeMs, cursor = "entries:0" }: PageRequest,
): Promise<LinePage> {
  const [name, position] = cursor.split(":");
  const source = SOURCES.find((each) => each === name);
  if (source === undefined || !Number.isFinite(Number(position))) refuseCursor();
  const dayMs = await nextDayMs(ctx, fromMs);
  if (dayMs === null || dayEndMs({ dayMs }) > beforeMs) return { dayMs: null, lines: [], cursor: null };

  const delayMs = source === "capWindows" ? WINDOW_DELAY_MS : 0;
  const [from, until] = [Math.max(fromMs - delayMs, Number(position)), dayEndMs({ dayMs }) - delayMs];
  const rows = ctx.db
    .query(source)
    .withIndex("by_creation_time", (q) => q.gte("_creationTime", from).lt("_creationTime", until));
  const lines: string[] = [];
  let [count, lastTime] = [0, 0];
  for await (const row of rows) {
    // Rows with the same creation time stay on one page.
    if (count >= BATCH_LINES_MAX && row._creationTime !== lastTime)
      return { dayMs, lines, cursor: `${source}:${row._creationTime}` };
    [count, lastTime] = [count + 1, row._creationTime];
    const found = await lineOf(ctx, row);
    if (found !== null) lines.push(JSON.stringify(found.shown));
  }
  const next = SOURCES[SOURCES.indexOf(source) + 1];
  return { dayMs, lines, cursor: next === undefined ? null : `${next}:0` };
}

/**
 * Given one line of the archive file, returns the database rows that it contains, which can now be deleted. Returns
 * null if the rows must be kept, or no longer match the line.
 */
export async function deletableRows(ctx: Reader, text: string, untilMs: number): Promise<ArchiveLine | null> {
  const filed = parseLine(text);
  const source = filed.entry ? "entries" : filed.job ? "jobs" : "capWindows";
  const id = ctx.db.normalizeId(source, String((filed.entry ?? filed.job ?? filed.capWindow)?._id));
  const row = await ctx.db.get(id ?? refuse("invalid", "A line has no entry, job or cap window"));
  const found = row !== null && row._creationTime < untilMs ? await lineOf(ctx, row) : null;
  if (found === null) return null;
  // Accept the line with or without labels, because the customer may have been deleted since the file was written.
  const isFiled = [found.stored, found.shown].some((line) => isSameValue({ ...filed }, { ...line }));
  return isFiled && !(await isKept(ctx, found.stored, untilMs)) ? found.stored : null;
}

function parseLine(text: string): ArchiveLine {
  try {
    return { ...(JSON.parse(text) as ArchiveLine) };
  } catch {
    return refuse("invalid", "A line is not valid JSON");
  }
}

/**
 * Builds a row's archive line, both as stored and as shown in the file. Returns null for a lab's row, and for a job
 * that is archived with its entry.
 */
async function lineOf(
  ctx: Reader,
  row: Doc<Source>,
): Promise<{ stored: ArchiveLine; shown: ArchiveLine } | null> {
  if ("status" in row && (row.usedUnits > 0 || (await findEntryByKey(ctx, row._id)) !== null)) return null;
  const account = await ctx.db.get(row.accountId);
  if (account === null || account.source === "lab") return null;
  const stored =
    "origin" in row ? await entryLine(ctx, row) : "status" in row ? { job: row } : { capWindow: row };
  return { stored, shown: account.deletedAtMs === null ? stored : withoutLabels(stored) };
}

async function entryLine({ db }: Reader, entry: Doc<"entries">): Promise<ArchiveLine> {
  const job = entry.origin.kind === "job" ? await db.get(entry.origin.jobId) : null;
  const draws = await db
    .query("draws")
    .withIndex("by_entry", (q) => q.eq("entryKey", entry.key))
    .collect();
  return { entry, job: job ?? undefined, draws };
}

function withoutLabels({ entry, job, draws, capWindow }: ArchiveLine): ArchiveLine {
  return {
    entry:
      entry?.origin.kind === "event" ? { ...entry, origin: { ...entry.origin, metadata: undefined } } : entry,
    // Clear the fingerprint too, because it is a copy of the request and includes the labels.
    job: job && { ...job, metadata: undefined, fingerprint: "" },
    draws,
    capWindow: capWindow && { ...capWindow, value: null },
  };
}

/**
 * Whether a line's rows must stay in the database. A corrected entry is kept together with its corrections, and a job
 * with a late usage report is kept together with all its entries, so that no query sees an incomplete set. Reading
 * those rows here also makes a concurrent refund or late report conflict with the deletion.
 */
async function isKept(
  ctx: Reader,
  { entry, job, capWindow }: ArchiveLine,
  untilMs: number,
): Promise<boolean> {
  if (capWindow !== undefined) {
    const draws = ctx.db.query("draws").withIndex("by_balance", (q) => q.eq("balanceId", capWindow._id));
    return capWindow.endMs > untilMs || capWindow.heldUnits !== 0 || (await draws.first()) !== null;
  }
  if (job !== undefined) {
    if (job.status === "running") return true;
    for (const key of [`${job._id}:model`, eventEntryKey(job.accountId, true, lateEventKey(job._id))])
      if ((await findEntryByKey(ctx, key)) !== null) return true;
  }
  if (entry === undefined) return false;
  const { _id, accountId, key, origin } = entry;
  const latePrefix = eventEntryKey(accountId, true, lateEventKey(""));
  return (
    !["job", "event", "click"].includes(origin.kind) ||
    (key.startsWith(latePrefix) &&
      (await findJobOfAccount(ctx, accountId, key.slice(latePrefix.length))) !== null) ||
    (await correctionsOf(ctx, _id)).length > 0
  );
}
