import { type Infer, v } from "convex/values";
import { type Cycle, cycleByName } from "../../../lib/rules/billing/cycle";
import { isEmptyStatement } from "../../../lib/rules/statements/statement";
import { marginOf } from "../../../lib/rules/dashboard/margin";
import { cyclesBetween, monthOf } from "../../../lib/rules/dashboard/months";
import { sortLargestFirst, NO_TOTALS, replaceContribution } from "../../../lib/rules/dashboard/totals";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { cycleProgressValidator, statementFigureFields } from "../../tables/business";
import { type BilledStatement, readBilledStatement } from "../statements/statement";
import type { AccountReader } from "../pricing/reader";
import { archivedBeforeMs } from "../records/archiveCut";
import { type Counted, countCalls, totalsWithCalls } from "./modelCosts";
import { chargesOf, revenuePartsOf } from "./revenue";

/**
 * Stores a summary of each statement, and the sum of the summaries for each month. One transaction writes both, so they
 * always agree. A closed cycle's statement changes only if it gets a new entry or adjustment, or if the customer's
 * cycle anchor (the time from which cycles are counted) or billing agreements change.
 */

/**
 * Increase this when a release changes what closed statements show, a customer's figures or the search terms. All are
 * then computed again.
 */
export const RULES_VERSION = 4;

type Progress = Infer<typeof cycleProgressValidator>;

const summaryValidator = v.object({
  cycle: v.string(),
  /** Null for an empty statement in a cycle without packs, which is not listed. */
  figures: v.union(v.object(statementFigureFields), v.null()),
});
type Summary = Infer<typeof summaryValidator>;

export const summariesValidator = v.object({
  summaries: v.array(summaryValidator),
  progress: cycleProgressValidator,
});
type Summaries = Infer<typeof summariesValidator>;

/**
 * Summarizes the current statement, and up to `othersMax` earlier statements whose summaries are outdated. The
 * remaining cycles stay in `progress.outdated`.
 */
export async function summarizeStatements(
  reader: AccountReader,
  current: BilledStatement & { counted: Counted },
  before: Progress | undefined,
  othersMax: number,
): Promise<Summaries> {
  const { ctx, stored, nowMs, cycle: open } = reader;
  const agreements = (await reader.agreements()).map(({ planKey, untilMs }) => [planKey, untilMs]);
  const basis = JSON.stringify([stored.cycleAnchorMs, agreements, RULES_VERSION]);
  const names =
    before?.basis === basis
      ? [...before.outdated, ...cyclesBetween(stored, before.open, open.name)]
      : await allCyclesOf(reader);
  const others = [...new Set(names)].filter((name) => name !== open.name).toSorted();
  const summaries = [await summaryOf(reader, current, current.counted)];
  // Start with the newest cycles, because operators mostly look at recent months.
  for (const cycle of others.splice(-othersMax)) {
    if (cycleByName(stored, cycle) === null) {
      summaries.push({ cycle, figures: null });
      continue;
    }
    const billed = await readBilledStatement(ctx, stored, cycle, nowMs);
    const counted = await countEarlierCalls(reader, billed.statement.cycle);
    const summary = await summaryOf(reader, billed, counted);
    summaries.push(summary);
    if (summary.figures !== null && counted?.isCounting) others.push(cycle);
  }
  return { summaries, progress: { basis, open: open.name, outdated: others } };
}

/**
 * Lists every cycle that may need a summary. The list includes each cycle that has a meter, because usage can be dated
 * before the account's creation. It also includes each cycle that already has a summary, which may date from before the
 * start day of the cycles changed.
 */
async function allCyclesOf(reader: AccountReader): Promise<string[]> {
  const { ctx, stored } = reader;
  const meters = await ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", stored._id))
    .collect();
  const rows = await ctx.db
    .query("statementRollups")
    .withIndex("by_account", (q) => q.eq("accountId", stored._id))
    .collect();
  return [
    ...cyclesBetween(stored, reader.cycleAt(stored.createdAtMs - 1).name, reader.cycle.name),
    ...[...meters, ...rows].map(({ cycle }) => cycle),
  ];
}

/** Continues the stored count of a cycle's calls. Undefined if there is none, and some of its entries may be archived. */
async function countEarlierCalls(reader: AccountReader, cycle: Cycle): Promise<Counted | undefined> {
  const { callTally } = (await findSummary(reader.ctx, reader.stored._id, cycle.name)) ?? {};
  if (callTally === undefined && (await archivedBeforeMs(reader.ctx, cycle.startMs))) return undefined;
  return await countCalls(reader, callTally, cycle);
}

async function summaryOf(
  reader: AccountReader,
  { statement, billed }: BilledStatement,
  counted: Counted | undefined,
): Promise<Summary> {
  const { cycle, isOpen, lines, fees } = statement;
  const parts = await revenuePartsOf(reader, statement);
  if (isEmptyStatement(statement) && parts.packs === undefined) return { cycle: cycle.name, figures: null };
  const charges = chargesOf(statement, billed);
  const isUnpriced = billed.some(({ amount }) => amount === null);
  const counts = { statements: "1", ...(isOpen && { open: "1" }), ...(isUnpriced && { unpriced: "1" }) };
  const [largest] = sortLargestFirst(charges);
  const revenue = { ...NO_TOTALS, charges, counts, ...parts };
  const totals = counted?.count.calls ? totalsWithCalls(statement, revenue, counted) : revenue;
  const { margin } = marginOf(totals);
  return {
    cycle: cycle.name,
    figures: {
      startMs: cycle.startMs,
      endMs: cycle.endMs,
      planKeys: [...new Set([...fees, ...lines].flatMap(({ plan }) => plan ?? []))],
      totals,
      currency: largest?.[0] ?? null,
      amount: Number(largest?.[1] ?? 0),
      loss: margin === null ? undefined : 0 - Number(margin.amount),
      callTally: counted?.tally,
    },
  };
}

export async function storeSummaries(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  summaries: readonly Summary[],
): Promise<void> {
  for (const { cycle, figures } of summaries) {
    const row = await findSummary(ctx, accountId, cycle);
    const month = monthOf(cycle);
    if (figures === null) {
      if (row === null) continue;
      await ctx.db.delete(row._id);
    } else if (row === null) await ctx.db.insert("statementRollups", { accountId, month, cycle, ...figures });
    else await ctx.db.replace(row._id, { accountId, month, cycle, ...figures });

    const sum = await findMonth(ctx, month);
    const totals = replaceContribution(
      sum?.totals ?? NO_TOTALS,
      row?.totals ?? NO_TOTALS,
      figures?.totals ?? NO_TOTALS,
    );
    if (sum === null) await ctx.db.insert("monthRollups", { month, totals });
    else if ("statements" in totals.counts) await ctx.db.patch(sum._id, { totals });
    else await ctx.db.delete(sum._id);
  }
}

export function findSummary(
  { db }: Pick<QueryCtx, "db">,
  accountId: Id<"accounts">,
  cycle: string,
): Promise<Doc<"statementRollups"> | null> {
  return db
    .query("statementRollups")
    .withIndex("by_account", (q) => q.eq("accountId", accountId).eq("cycle", cycle))
    .unique();
}

function findMonth({ db }: MutationCtx, month: string): Promise<Doc<"monthRollups"> | null> {
  return db
    .query("monthRollups")
    .withIndex("by_month", (q) => q.eq("month", month))
    .unique();
}
