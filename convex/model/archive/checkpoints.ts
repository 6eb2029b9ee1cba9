import { type Infer, v } from "convex/values";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { recomputeBudget } from "../../../lib/rules/gate/audit";
import type { UsageParts } from "../../../lib/rules/ledger/parts";
import { SECOND_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, internalQuery, type QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { findBudget } from "../../lib/lookups";
import {
  advanceSumCheckpoint,
  ENTRIES_MAX,
  findCheckpoint,
  saveCheckpoints,
  checkpointNameOf,
  sumEntries,
  type SumTarget,
  sumTargetValidator,
  REPAIR_ROWS_MAX,
} from "../ledger/entrySums";
import { isSummaryPinnedPast, pinSummaryPage } from "../ledger/summaries";
import { setReviewFinding } from "../reviews/findings";
import type { ArchiveLine } from "./lines";

export const experimental_reuseContext = true;

/**
 * Before rows are archived and deleted, adds them to the checkpoints, which are stored partial sums and usage
 * summaries. Otherwise the audit would sum only the remaining rows, lower budgets and counters to match, and refill
 * spent grants. Budgets and other live totals are read only in a query, so this work never conflicts with an admission.
 */

type Reader = Pick<QueryCtx, "db">;

/**
 * How long one request spends advancing checkpoints. It is short enough that the request does not time out, and the
 * next request resumes where this one stopped.
 */
const WORK_MS = 3 * SECOND_MS;
/**
 * The maximum number of totals compared per query. Each comparison takes up to five reads, and Convex allows 4,096 per
 * function.
 */
const TARGETS_MAX = 500;
/** The maximum number of reviews opened per run. Each review also queues alerts and webhooks. */
const REVIEWS_MAX = 20;

/**
 * How far the checkpoint of a total must advance before the total's rows can be deleted. `time` is the creation time of
 * the newest row to delete.
 */
export const requiredCheckpointValidator = v.object({
  target: sumTargetValidator,
  accountId: v.id("accounts"),
  time: v.number(),
  /** The usage summary that must also cover the rows. */
  summary: v.optional(v.object({ accountId: v.id("accounts"), feature: v.string(), cycle: v.string() })),
});
export type RequiredCheckpoint = Infer<typeof requiredCheckpointValidator>;

export function requiredCheckpointsOf(lines: readonly ArchiveLine[]): RequiredCheckpoint[] {
  const needs = new Map<string, RequiredCheckpoint>();
  const add = (
    target: SumTarget,
    row: Doc<"entries" | "draws">,
    summary?: RequiredCheckpoint["summary"],
  ): void => {
    const name = checkpointNameOf(target);
    const time = Math.max(row._creationTime, needs.get(name)?.time ?? 0);
    needs.set(name, { target, accountId: row.accountId, time, summary });
  };
  for (const { entry, draws = [] } of lines) {
    if (entry === undefined) continue;
    const { accountId, feature, budgetCycle: cycle, meterId, shard } = entry;
    const clicks = feature === FEATURE_CLICKS ? { accountId, feature, cycle: entry.cycle } : undefined;
    add({ kind: "counter", meterId, shard }, entry, clicks);
    const budget = cycle === null ? null : { accountId, feature, cycle };
    if (budget !== null) add({ kind: "budget", ...budget }, entry, budget);
    for (const draw of draws) add({ kind: "balance", balanceId: draw.balanceId }, draw);
  }
  return [...needs.values()];
}

export async function hasRequiredCheckpoint(ctx: Reader, need: RequiredCheckpoint): Promise<boolean> {
  const checkpoint = await findCheckpoint(ctx, need.target);
  return checkpoint !== null && checkpoint.untilCreationTime >= need.time && (await isSummarized(ctx, need));
}

async function isSummarized(ctx: Reader, { summary, time }: RequiredCheckpoint): Promise<boolean> {
  return summary === undefined || (await isSummaryPinnedPast(ctx, summary, time));
}

const mismatchValidator = v.object({ ...requiredCheckpointValidator.fields, difference: v.string() });

const comparedValidator = v.object({
  /**
   * How many of the required checkpoints were compared. It is 0 if the first total has too many rows after its current
   * checkpoint.
   */
  count: v.number(),
  differing: v.array(mismatchValidator),
  toSum: v.array(sumTargetValidator),
  toSummarize: v.array(requiredCheckpointValidator),
});
type Compared = Infer<typeof comparedValidator>;

/**
 * Advances every required checkpoint. Returns false if the time ran out first. Each call makes some progress before it
 * stops.
 */
export async function advanceCheckpoints(
  ctx: ActionCtx,
  all: readonly RequiredCheckpoint[],
): Promise<boolean> {
  const { compare, report, summarize } = internal.model.archive.checkpoints;
  let untilMs: number | undefined;
  const isTimeUp = (): boolean => Date.now() > (untilMs ??= Date.now() + WORK_MS);
  const left = [...all];
  for (let [first] = left; first !== undefined; [first] = left) {
    let page: Compared = await ctx.runQuery(compare, {
      needs: left.slice(0, TARGETS_MAX),
      rowsMax: ENTRIES_MAX,
    });
    if (page.count === 0) {
      if (!(await advanceSumCheckpoint(ctx, first.target, { isTimeUp }))) return false;
      page = await ctx.runQuery(compare, { needs: [first], rowsMax: REPAIR_ROWS_MAX });
      if (page.count === 0)
        refuse("invalid", `Account ${first.accountId} has too much new usage to compare. Try again later`);
    }
    if (page.differing.length > 0 && (await ctx.runMutation(report, { mismatches: page.differing })))
      refuse("invalid", "A total differs from its entries. Resolve the archive_mismatch review to continue");
    await saveCheckpoints(ctx, page.toSum);
    if (page.toSum.length > 0 && isTimeUp()) return false;
    for (const need of page.toSummarize) {
      for (let hasMore = true; hasMore;) {
        hasMore = await ctx.runMutation(summarize, need);
        if (isTimeUp()) return false;
      }
    }
    left.splice(0, page.count);
  }
  return true;
}

export const compare = internalQuery({
  args: { needs: v.array(requiredCheckpointValidator), rowsMax: v.number() },
  returns: comparedValidator,
  handler: async (ctx, { needs, rowsMax }): Promise<Compared> => {
    const page: Compared = { count: 0, differing: [], toSum: [], toSummarize: [] };
    let rowsLeft = rowsMax;
    for (const need of needs) {
      const summed = await sumEntries(ctx, need.target, rowsLeft);
      if (summed === null) break;
      rowsLeft -= summed.rows.length;
      page.count += 1;
      const difference = await differenceOf(ctx, need.target, summed);
      if (difference !== "") page.differing.push({ ...need, difference });
      if (summed.rows.some((row) => row._creationTime <= need.time)) page.toSum.push(need.target);
      if (!(await isSummarized(ctx, need))) page.toSummarize.push(need);
    }
    return page;
  },
});

/**
 * Describes how a stored total differs from the sum of its rows, such as "usedUnits +7". Returns an empty string if
 * they agree. New usage does not change the difference.
 */
async function differenceOf(ctx: Reader, target: SumTarget, summed: UsageParts): Promise<string> {
  if (target.kind === "balance")
    return describe(["usedUnits"], await ctx.db.get(target.balanceId), { usedUnits: summed.units });
  if (target.kind === "budget") {
    const stored = await findBudget(ctx, target.accountId, target.feature, target.cycle);
    return describe(
      ["usedUnits", "includedUnits", "prepaidUnits"],
      stored,
      recomputeBudget(summed, [], target.cycle),
    );
  }
  const counter = await ctx.db
    .query("shards")
    .withIndex("by_meter_shard", (q) => q.eq("meterId", target.meterId).eq("shard", target.shard))
    .unique();
  return describe(["units"], counter, summed);
}

function describe<Field extends string>(
  fields: readonly Field[],
  stored: Partial<Record<NoInfer<Field>, number>> | null,
  expected: Partial<Record<NoInfer<Field>, number>>,
): string {
  return fields
    .flatMap((field) => {
      const excess = (stored?.[field] ?? 0) - (expected[field] ?? 0);
      return excess === 0 ? [] : `${field} ${excess > 0 ? "+" : ""}${excess}`;
    })
    .join(", ");
}

/**
 * Opens a review for each total that differs from the sum of its rows, and returns whether any review is open.
 * Resolving a review accepts only that exact difference, so a new difference opens a new review. Later checks still see
 * an accepted difference after archiving, because a checkpoint stores the sum of the rows and not a copy of the total.
 */
export const report = internalMutation({
  args: { mismatches: v.array(mismatchValidator) },
  returns: v.boolean(),
  handler: async (ctx, { mismatches }): Promise<boolean> => {
    let open = 0;
    for (const { target, accountId, difference } of mismatches) {
      const facts = { table: target.kind, total: checkpointNameOf(target), difference };
      const about = { subject: `${facts.total} ${difference}`, accountId };
      if (await setReviewFinding(ctx, "archive_mismatch", about, facts, Date.now())) open += 1;
      if (open === REVIEWS_MAX) break;
    }
    return open > 0;
  },
});

/** Adds one page of entries to their usage summary. Returns whether another page is needed. */
export const summarize = internalMutation({
  args: requiredCheckpointValidator.fields,
  returns: v.boolean(),
  handler: async (ctx, need): Promise<boolean> => {
    // The counters of a meter share one summary of clicks, so an earlier call may have done the work.
    if (need.summary === undefined || (await isSummarized(ctx, need))) return false;
    return (await pinSummaryPage(ctx, need.summary, Date.now())) && !(await isSummarized(ctx, need));
  },
});
