import { type Infer, v } from "convex/values";
import {
  firstDayMs,
  dayStartMs,
  mergeDays,
  type UsageDay,
  usageDayValidator,
} from "../../../lib/business/totals";
import { usageOf } from "../../../lib/ledger/parts";
import { DAY_MS } from "../../../lib/shared/durations";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { cursorsValidator } from "../../tables/business";
import { SETTLED_AGE_MS } from "../ledger/entrySums";
import { indexCustomer, markChanged } from "../records/customerIndex";

/**
 * Finds changed customers by following rows that are written anyway, so the gate does no work for the rollup. A cursor
 * passes only rows that are a minute old, because an open transaction can still add an older row than the newest.
 * Younger rows count too, and are read again by the next run.
 */

type Reader = Pick<QueryCtx, "db">;
type Cursors = Infer<typeof cursorsValidator>;
type Source = keyof Cursors;

/** Marking a customer takes two of a function's 4,096 reads. */
const ENTRIES_PAGE = 800;
const OTHERS_PAGE = 200;
const SWEEP_PAGE = 100;
const CYCLE_MS_MAX = 31 * DAY_MS;

const SOURCES: readonly Source[] = ["entries", "refusals", "audit", "planChanges", "limits"];

export const changesValidator = v.object({
  from: cursorsValidator,
  to: cursorsValidator,
  hasMore: v.boolean(),
  accountIds: v.array(v.id("accounts")),
  days: v.array(usageDayValidator),
  recentDays: v.array(usageDayValidator),
});
export type Changes = Infer<typeof changesValidator>;

/** The first sweep computes every customer, so only the entries that the chart shows are read from the past. */
export function firstCursors(nowMs: number): Cursors {
  const fromMs = nowMs - SETTLED_AGE_MS;
  return {
    entries: firstDayMs(nowMs) - 1,
    refusals: fromMs,
    audit: fromMs,
    planChanges: fromMs,
    limits: fromMs,
  };
}

function rowsAfter({ db }: Reader, source: Source, afterMs: number): AsyncIterable<Doc<Source>> {
  return source === "limits"
    ? db.query(source).withIndex("by_read", (q) => q.gt("readAtMs", afterMs))
    : db.query(source).withIndex("by_creation_time", (q) => q.gt("_creationTime", afterMs));
}

const timeOf = (row: Doc<Source>): number => ("readAtMs" in row ? (row.readAtMs ?? 0) : row._creationTime);

export async function hasChanges(ctx: Reader, cursors: Cursors): Promise<boolean> {
  for (const source of SOURCES) for await (const _ of rowsAfter(ctx, source, cursors[source])) return true;
  return false;
}

export async function readChanges(ctx: Reader, from: Cursors, nowMs: number): Promise<Changes> {
  const isSettled = (row: Doc<Source>): boolean => timeOf(row) < nowMs - SETTLED_AGE_MS;
  const to = { ...from };
  const rows: Doc<Source>[] = [];
  let hasMore = false;
  for (const source of SOURCES) {
    const end = rows.length + (source === "entries" ? ENTRIES_PAGE : OTHERS_PAGE);
    for await (const row of rowsAfter(ctx, source, from[source])) {
      // Rows with the same time stay on one page.
      if (rows.length >= end && timeOf(row) !== to[source]) {
        hasMore ||= isSettled(row);
        break;
      }
      rows.push(row);
      if (isSettled(row)) to[source] = timeOf(row);
    }
  }
  const entries = await customersEntries(
    ctx,
    rows.filter((row) => "origin" in row),
  );
  const shown = entries.filter(({ atMs }) => atMs >= firstDayMs(nowMs));
  return {
    from,
    to,
    hasMore,
    accountIds: [...new Set(rows.flatMap(({ accountId }) => accountId ?? []))],
    days: daysOf(shown.filter(isSettled)),
    recentDays: daysOf(shown.filter((entry) => !isSettled(entry))),
  };
}

/** Without those of labs, and without write-offs and carry-overs, which change a bill but are not usage. */
async function customersEntries(ctx: Reader, entries: Doc<"entries">[]): Promise<Doc<"entries">[]> {
  const customers = new Set<Id<"accounts">>();
  for (const accountId of new Set(entries.map((entry) => entry.accountId))) {
    const account = await ctx.db.get(accountId);
    if (account !== null && account.source !== "lab") customers.add(accountId);
  }
  return entries.filter(
    ({ accountId, origin }) =>
      customers.has(accountId) && origin.kind !== "write_off" && origin.kind !== "carry_over",
  );
}

function daysOf(entries: readonly Doc<"entries">[]): UsageDay[] {
  return mergeDays(
    entries.map((entry) => ({
      dayMs: dayStartMs(entry.atMs),
      units: { [entry.feature]: String(usageOf(entry)) },
    })),
  );
}

/** Returns false, and changes nothing, if another run has moved the cursors since they were read. */
export async function applyChanges(
  ctx: MutationCtx,
  state: Doc<"rollupState">,
  { from, to, accountIds, days, recentDays }: Changes,
): Promise<boolean> {
  if (SOURCES.some((source) => state.cursors[source] !== from[source])) return false;
  for (const accountId of accountIds) await markChanged(ctx, accountId);
  for (const day of days) {
    const row = await ctx.db
      .query("usageDays")
      .withIndex("by_day", (q) => q.eq("dayMs", day.dayMs))
      .unique();
    if (row === null) await ctx.db.insert("usageDays", day);
    else await ctx.db.patch(row._id, { ...mergeDays([row, day])[0] });
  }
  await ctx.db.patch(state._id, { cursors: to, recentDays });
  return true;
}

/** One page of the sweep. Returns whether there are more. */
export async function sweepPage(
  ctx: MutationCtx,
  state: Doc<"rollupState">,
  nowMs: number,
): Promise<boolean> {
  if (state.sweep === null) return false;
  const { planKeys } = state.sweep;
  let { after } = state.sweep;
  let count = 0;
  const accounts = ctx.db
    .query("accounts")
    .withIndex("by_creation_time", (q) => q.gt("_creationTime", after));
  for await (const { _id, _creationTime, localPlanKey = "", planChangedAtMs = -Infinity } of accounts) {
    if (count >= SWEEP_PAGE && _creationTime !== after) {
      await ctx.db.patch(state._id, { sweep: { after, planKeys } });
      return true;
    }
    count += 1;
    after = _creationTime;
    if (planKeys === null) await indexCustomer(ctx, _id);
    // A customer that left the plan in this cycle still pays its price for the earlier usage.
    else if (planKeys.includes(localPlanKey) || planChangedAtMs > nowMs - CYCLE_MS_MAX)
      await markChanged(ctx, _id);
  }
  await ctx.db.patch(state._id, { sweep: null });
  return false;
}
