import { type Infer, v } from "convex/values";

import { FEATURE_TOKENS } from "../../../lib/billing/features";
import { balanceIdValidator } from "../../../lib/gate/validators";
import { makeParts, type Parts, sumParts } from "../../../lib/ledger/parts";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, type QueryCtx } from "../../_generated/server";

/**
 * Adds up the entries of a counter or a budget, or the draws of a grant or cap window, of which there may be more than one function, or one run, can read.
 *
 * Entries are never changed, and those that are a minute old are followed by none that is older. So the sum up to such
 * an entry stays right however busy counter and budget are. It is kept: the next one goes on behind it, whatever became
 * of this one, and the rest is short enough to be read together with what it is compared with.
 */

/** A transaction that began before this long ago has committed or failed: no entry can appear behind a sum. */
export const SETTLED_AGE_MS = MINUTE_MS;
/** Of at most 4 KB each: below the 16 MiB that a function may read, and added up well within its second. */
export const ENTRIES_MAX = 2_000;
/** For a repair: below the 32,000 documents that a function may read, for new entries and for running jobs each. */
export const TAIL_MAX = 12_000;

/** Whose entries. */
export const partValidator = v.union(
  v.object({ kind: v.literal("counter"), meterId: v.id("meters"), shard: v.number() }),
  v.object({
    kind: v.literal("budget"),
    accountId: v.id("accounts"),
    feature: v.string(),
    cycle: v.string(),
  }),
  v.object({ kind: v.literal("balance"), balanceId: balanceIdValidator }),
);
export type Part = Infer<typeof partValidator>;

/** How one that adds up is held back and followed. */
export interface Watch {
  isTimeUp(): boolean;
  onRows(rows: number): Promise<void>;
}

/**
 * Adds up what one function cannot read, until the rest is short or all of it is new. False when the time is up: the
 * next try goes on from here.
 */
export async function shorten(ctx: ActionCtx, part: Part, watch: Watch): Promise<boolean> {
  while (!watch.isTimeUp()) {
    const added: number = await ctx.runMutation(internal.model.ledger.entrySums.addUp, { part });
    if (added === 0) return true;
    await watch.onRows(added);
  }
  return false;
}

/** One step of it. Returns how many rows it added to the sum. */
export const addUp = internalMutation({
  args: { part: partValidator },
  returns: v.number(),
  handler: async (ctx, { part }) => {
    const sum = await findSum(ctx, part);
    const rows: Summed[] = await entriesBehind(ctx, part, sum).take(ENTRIES_MAX + 1);
    if (rows.length <= ENTRIES_MAX) return 0;
    // There may be more rows of the last creation time.
    const beforeMs = Math.min(rows.at(-1)!._creationTime, Date.now() - SETTLED_AGE_MS);
    const settled = rows.filter((row) => row._creationTime < beforeMs);
    const last = settled.at(-1);
    if (last === undefined) return 0;
    const { units, includedUnits, prepaidUnits } = sumParts([sum ?? { units: 0 }, ...settled]);
    const next = {
      accountId: last.accountId,
      part: nameOf(part),
      untilCreationTime: last._creationTime,
      ...makeParts(units, includedUnits, prepaidUnits),
    };
    if (sum !== null) await ctx.db.replace(sum._id, next);
    else await ctx.db.insert("entrySums", next);
    return settled.length;
  },
});

type Summed = Doc<"entries"> | Doc<"draws">;
type Reader = Pick<QueryCtx, "db">;

/** All units of a part, and how many rows were read for them; null when there are more than may be. */
export async function unitsOf(
  ctx: Reader,
  part: Part,
  rowsMax = ENTRIES_MAX,
): Promise<(Parts & { rows: number }) | null> {
  const sum = await findSum(ctx, part);
  const rows = await entriesBehind(ctx, part, sum).take(rowsMax + 1);
  if (rows.length > rowsMax) return null;
  return { ...sumParts([sum ?? { units: 0 }, ...rows]), rows: rows.length };
}

function findSum(ctx: Reader, part: Part): Promise<Doc<"entrySums"> | null> {
  return ctx.db
    .query("entrySums")
    .withIndex("by_part", (q) => q.eq("part", nameOf(part)))
    .unique();
}

function nameOf(part: Part): string {
  if (part.kind === "balance") return part.balanceId;
  if (part.kind === "counter") return `${part.meterId}/${part.shard}`;
  // Stored sums of the default feature do not name it.
  return `${part.accountId}/${part.cycle}${part.feature === FEATURE_TOKENS ? "" : `/${part.feature}`}`;
}

function entriesBehind(ctx: Reader, part: Part, sum: Doc<"entrySums"> | null) {
  const entries = ctx.db.query("entries");
  const afterTime = sum?.untilCreationTime ?? 0;
  if (part.kind === "balance") {
    return ctx.db
      .query("draws")
      .withIndex("by_balance", (q) => q.eq("balanceId", part.balanceId).gt("_creationTime", afterTime));
  }
  if (part.kind === "counter") {
    return entries.withIndex("by_meter_shard", (q) =>
      q.eq("meterId", part.meterId).eq("shard", part.shard).gt("_creationTime", afterTime),
    );
  }
  return entries.withIndex("by_account_feature_budgetCycle", (q) =>
    q
      .eq("accountId", part.accountId)
      .eq("feature", part.feature)
      .eq("budgetCycle", part.cycle)
      .gt("_creationTime", afterTime),
  );
}
