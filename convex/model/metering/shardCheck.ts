import { type Infer, v } from "convex/values";
import { sumUnits } from "../../../lib/gate/audit";
import { SHARDS } from "../../../lib/ledger/shard";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, internalQuery } from "../../_generated/server";
import { catchUpSum, ENTRIES_MAX, type Progress, sumEntries } from "../ledger/entrySums";
import { recordAct } from "../records/auditLog";
import { openReview } from "../records/reviews";

/** Compares each counter of a meter with its entries in one snapshot, and rebuilds those that differ. */

/** A query that timed out on a busy machine is safe to repeat. */
const READ_ATTEMPTS = 3;
/** Small shards are read together, so a meter with few entries takes one query. */
const SMALL_SHARDS_ROWS = 500;

/** Stored in the arguments of scheduled functions. */
export const shardCursorValidator = v.object({
  /** The next shard to check, or null after the last. */
  shard: v.union(v.number(), v.null()),
  /** What rebuilding has added to the meter's total so far. */
  rebuiltUnits: v.number(),
});
type ShardCursor = Infer<typeof shardCursorValidator>;

export const FIRST_SHARD: ShardCursor = { shard: 0, rebuiltUnits: 0 };

const shardArgs = { meterId: v.id("meters"), shard: v.number() };

const pageValidator = v.object({
  rows: v.number(),
  /** Shards whose counter differs from their entries, or that have too many to compare here. */
  suspects: v.array(v.number()),
  /** The page's only shard has too many entries. */
  needsCheckpoint: v.boolean(),
  nextShard: v.number(),
});
type Page = Infer<typeof pageValidator>;

/** Continues from `from` until every shard is checked or the time is up. */
export async function checkShards(
  ctx: ActionCtx,
  meterId: Id<"meters">,
  from: ShardCursor,
  progress: Required<Progress>,
): Promise<{ rebuilt: number; cursor: ShardCursor }> {
  let { shard, rebuiltUnits } = from;
  let rebuilt = 0;
  while (shard !== null && !progress.isTimeUp()) {
    const page = await readPage(ctx, meterId, shard, READ_ATTEMPTS);
    await progress.onRows(page.rows);
    if (page.needsCheckpoint && !(await catchUpSum(ctx, { kind: "counter", meterId, shard }, progress)))
      break;
    for (const suspect of page.suspects) {
      const result: Rebuilt = await ctx.runMutation(internal.model.metering.shardCheck.rebuild, {
        meterId,
        shard: suspect,
      });
      if (page.needsCheckpoint) await progress.onRows(result.rows);
      if (result.addedUnits !== 0) rebuilt += 1;
      rebuiltUnits += result.addedUnits;
    }
    shard = page.nextShard < SHARDS ? page.nextShard : null;
  }
  return { rebuilt, cursor: { shard, rebuiltUnits } };
}

async function readPage(
  ctx: ActionCtx,
  meterId: Id<"meters">,
  shard: number,
  attempts: number,
): Promise<Page> {
  try {
    return await ctx.runQuery(internal.model.metering.shardCheck.compare, { meterId, shard });
  } catch (error) {
    if (attempts === 1) throw error;
    return await readPage(ctx, meterId, shard, attempts - 1);
  }
}

/** Compares one shard, and as many of the following ones as fit in `SMALL_SHARDS_ROWS`. */
export const compare = internalQuery({
  args: shardArgs,
  returns: pageValidator,
  handler: async (ctx, { meterId, shard: first }): Promise<Page> => {
    const counters = await ctx.db
      .query("shards")
      .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId).gte("shard", first))
      .take(SHARDS);
    const summed = await sumEntries(ctx, { kind: "counter", meterId, shard: first });
    if (summed === null) return { rows: 0, suspects: [first], needsCheckpoint: true, nextShard: first + 1 };

    // A large shard's neighbour is usually large too, so it is not tried.
    const rowsMax = Math.max(0, SMALL_SHARDS_ROWS - summed.rows);
    const following = await ctx.db
      .query("entries")
      .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId).gt("shard", first))
      .take(rowsMax);
    // If the read was cut off, its last shard may be incomplete.
    const nextShard = following.length < rowsMax ? SHARDS : (following.at(-1)?.shard ?? first + 1);
    const complete = following.filter(({ shard }) => shard < nextShard);
    const suspects: number[] = [];
    for (let shard = first; shard < nextShard; shard += 1) {
      const units =
        shard === first ? summed.units : sumUnits(complete.filter((entry) => entry.shard === shard));
      if (units !== (counters.find((counter) => counter.shard === shard)?.units ?? 0)) suspects.push(shard);
    }
    return { rows: summed.rows + complete.length, suspects, needsCheckpoint: false, nextShard };
  },
});

const rebuiltValidator = v.object({ rows: v.number(), addedUnits: v.number() });
type Rebuilt = Infer<typeof rebuiltValidator>;

/** Compares again in its own snapshot, and corrects the counter if it still differs. */
export const rebuild = internalMutation({
  args: shardArgs,
  returns: rebuiltValidator,
  handler: async (ctx, { meterId, shard }): Promise<Rebuilt> => {
    const nowMs = Date.now();
    const accountId = (await ctx.db.get(meterId))?.accountId ?? null;
    const summed = await sumEntries(ctx, { kind: "counter", meterId, shard });
    if (summed === null) {
      const detail = `check skipped: more than ${ENTRIES_MAX} new entries in counter ${shard}`;
      await openReview(ctx, {
        kind: "audit_too_large",
        subject: `${meterId}/${shard}`,
        accountId,
        detail,
        nowMs,
      });
      return { rows: 0, addedUnits: 0 };
    }
    const { units, rows } = summed;
    const counter = await ctx.db
      .query("shards")
      .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId).eq("shard", shard))
      .unique();
    const before = counter?.units ?? 0;
    if (units === before) return { rows, addedUnits: 0 };
    if (counter === null) await ctx.db.insert("shards", { meterId, shard, units });
    else await ctx.db.patch(counter._id, { units });
    const details = { meterId, shard, before, after: units };
    await recordAct(ctx, { actor: "reconciler", action: "counter_rebuilt", accountId, details, nowMs });
    return { rows, addedUnits: units - before };
  },
});
