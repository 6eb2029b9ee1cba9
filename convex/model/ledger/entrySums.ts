import { type Infer, v } from "convex/values";
import { FEATURE_TOKENS } from "../../../lib/billing/features";
import { balanceIdValidator } from "../../../lib/gate/validators";
import { makeParts, type Parts, sumParts } from "../../../lib/ledger/parts";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, type QueryCtx } from "../../_generated/server";

/**
 * Sums the entries of a counter or budget, or the draws of a grant or cap window, when there are more than one function
 * can read. Those rows never change, so the sum of the older ones is stored as a checkpoint. The rest is then short enough
 * to be read in the same snapshot as the total that it is compared with.
 */

/** Every transaction that began this long ago has ended, so no older row can still appear. */
export const SETTLED_AGE_MS = MINUTE_MS;
/** Entries have at most 4 KB each, so this many fit a function's 16 MiB and its one second. */
export const ENTRIES_MAX = 2_000;
/** For a repair. New entries and running jobs together stay below the 32,000 documents that a function can read. */
export const TAIL_MAX = 12_000;

const sumTargetValidator = v.union(
  v.object({ kind: v.literal("counter"), meterId: v.id("meters"), shard: v.number() }),
  v.object({
    kind: v.literal("budget"),
    accountId: v.id("accounts"),
    feature: v.string(),
    cycle: v.string(),
  }),
  v.object({ kind: v.literal("balance"), balanceId: balanceIdValidator }),
);
type SumTarget = Infer<typeof sumTargetValidator>;

type Reader = Pick<QueryCtx, "db">;

export interface Progress {
  isTimeUp(): boolean;
  onRows?(rows: number): Promise<void>;
}

/** The target's total, and how many rows were read for it. Null if more than `rowsMax` follow the checkpoint. */
export async function sumEntries(
  ctx: Reader,
  target: SumTarget,
  rowsMax: number = ENTRIES_MAX,
): Promise<(Parts & { rows: number }) | null> {
  const checkpoint = await findCheckpoint(ctx, target);
  const rows = await rowsAfter(ctx, target, checkpoint, rowsMax + 1);
  return rows.length > rowsMax
    ? null
    : { ...sumParts([checkpoint ?? { units: 0 }, ...rows]), rows: rows.length };
}

/** Advances the checkpoint until the remaining rows are few or recent. Returns false if the time ran out first. */
export async function catchUpSum(ctx: ActionCtx, target: SumTarget, progress: Progress): Promise<boolean> {
  while (!progress.isTimeUp()) {
    const rows: number = await ctx.runMutation(internal.model.ledger.entrySums.advance, { target });
    if (rows === 0) return true;
    await progress.onRows?.(rows);
  }
  return false;
}

/** Adds one page to the checkpoint. Returns how many rows that was. */
export const advance = internalMutation({
  args: { target: sumTargetValidator },
  returns: v.number(),
  handler: async (ctx, { target }) => {
    const checkpoint = await findCheckpoint(ctx, target);
    const rows = await rowsAfter(ctx, target, checkpoint, ENTRIES_MAX + 1);
    const firstOfNextPage = rows[ENTRIES_MAX];
    if (firstOfNextPage === undefined) return 0;
    // Rows with the same creation time stay on one side of the checkpoint.
    const beforeMs = Math.min(firstOfNextPage._creationTime, Date.now() - SETTLED_AGE_MS);
    const settled = rows.filter((row) => row._creationTime < beforeMs);
    const last = settled.at(-1);
    if (last === undefined) return 0;
    const { units, includedUnits, prepaidUnits } = sumParts([checkpoint ?? { units: 0 }, ...settled]);
    const position = {
      accountId: last.accountId,
      part: storedName(target),
      untilCreationTime: last._creationTime,
    };
    const next = { ...position, ...makeParts(units, includedUnits, prepaidUnits) };
    if (checkpoint === null) await ctx.db.insert("entrySums", next);
    else await ctx.db.replace(checkpoint._id, next);
    return settled.length;
  },
});

function findCheckpoint(ctx: Reader, target: SumTarget): Promise<Doc<"entrySums"> | null> {
  return ctx.db
    .query("entrySums")
    .withIndex("by_part", (q) => q.eq("part", storedName(target)))
    .unique();
}

/** Stored names of the default feature's budgets do not include the feature. */
function storedName(target: SumTarget): string {
  if (target.kind === "balance") return target.balanceId;
  if (target.kind === "counter") return `${target.meterId}/${target.shard}`;
  return `${target.accountId}/${target.cycle}${target.feature === FEATURE_TOKENS ? "" : `/${target.feature}`}`;
}

function rowsAfter(
  { db }: Reader,
  target: SumTarget,
  checkpoint: Doc<"entrySums"> | null,
  count: number,
): Promise<(Doc<"entries"> | Doc<"draws">)[]> {
  const afterTime = checkpoint?.untilCreationTime ?? 0;
  switch (target.kind) {
    case "balance":
      return db
        .query("draws")
        .withIndex("by_balance", (q) => q.eq("balanceId", target.balanceId).gt("_creationTime", afterTime))
        .take(count);
    case "counter":
      return db
        .query("entries")
        .withIndex("by_meter_shard", (q) =>
          q.eq("meterId", target.meterId).eq("shard", target.shard).gt("_creationTime", afterTime),
        )
        .take(count);
    case "budget":
      return db
        .query("entries")
        .withIndex("by_account_feature_budgetCycle", (q) =>
          q
            .eq("accountId", target.accountId)
            .eq("feature", target.feature)
            .eq("budgetCycle", target.cycle)
            .gt("_creationTime", afterTime),
        )
        .take(count);
  }
}
