import { type Infer, v } from "convex/values";
import { cycleByName } from "../../../lib/rules/billing/cycle";
import { isEmptyStatement } from "../../../lib/rules/statements/statement";
import { cyclesBetween, monthOf } from "../../../lib/rules/dashboard/months";
import { sortLargestFirst, NO_TOTALS, replaceContribution } from "../../../lib/rules/dashboard/totals";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { cycleProgressValidator, statementFigureFields } from "../../tables/business";
import { type BilledStatement, readBilledStatement } from "../statements/statement";
import type { AccountReader } from "../pricing/reader";
import { chargesOf, revenuePartsOf } from "./revenue";

/**
 * Stores a summary of each statement, and the sum of the summaries for each month. One transaction writes both, so they
 * always agree. A closed cycle's statement changes only if it gets a new entry or adjustment, or if the customer's
 * cycle anchor (the time from which cycles are counted) or billing agreements change.
 */

/** Increase this when a release changes what closed statements show. All statements are then summarized again. */
export const RULES_VERSION = 2;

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
  current: BilledStatement,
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
  const summaries = [await summaryOf(reader, current)];
  // Start with the newest cycles, because operators mostly look at recent months.
  for (const cycle of others.splice(-othersMax)) {
    const exists = cycleByName(stored, cycle) !== null;
    summaries.push(
      exists
        ? await summaryOf(reader, await readBilledStatement(ctx, stored, cycle, nowMs))
        : { cycle, figures: null },
    );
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

async function summaryOf(reader: AccountReader, { statement, billed }: BilledStatement): Promise<Summary> {
  const { cycle, isOpen, lines, fees } = statement;
  const parts = await revenuePartsOf(reader, statement);
  if (isEmptyStatement(statement) && parts.packs === undefined) return { cycle: cycle.name, figures: null };
  const charges = chargesOf(statement, billed);
  const isUnpriced = billed.some(({ amount }) => amount === null);
  const counts = { statements: "1", ...(isOpen && { open: "1" }), ...(isUnpriced && { unpriced: "1" }) };
  const [largest] = sortLargestFirst(charges);
  return {
    cycle: cycle.name,
    figures: {
      startMs: cycle.startMs,
      endMs: cycle.endMs,
      planKeys: [...new Set([...fees, ...lines].flatMap(({ plan }) => plan ?? []))],
      totals: { ...NO_TOTALS, charges, counts, ...parts },
      currency: largest?.[0] ?? null,
      amount: Number(largest?.[1] ?? 0),
    },
  };
}

export async function storeSummaries(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  summaries: readonly Summary[],
): Promise<void> {
  for (const { cycle, figures } of summaries) {
    const row = await ctx.db
      .query("statementRollups")
      .withIndex("by_account", (q) => q.eq("accountId", accountId).eq("cycle", cycle))
      .unique();
    const month = monthOf(cycle);
    if (figures === null) {
      if (row === null) continue;
      await ctx.db.delete(row._id);
    } else if (row === null) await ctx.db.insert("statementRollups", { accountId, month, cycle, ...figures });
    else await ctx.db.patch(row._id, figures);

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

function findMonth({ db }: MutationCtx, month: string): Promise<Doc<"monthRollups"> | null> {
  return db
    .query("monthRollups")
    .withIndex("by_month", (q) => q.eq("month", month))
    .unique();
}
