import { type Infer, v } from "convex/values";

import { sumUnits } from "../../../lib/gate/audit";
import { SHARDS } from "../../../lib/ledger/shard";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, internalQuery, type QueryCtx } from "../../_generated/server";
import { recordAct } from "../records/auditLog";
import { ENTRIES_MAX, shorten, unitsOf, type Watch } from "../ledger/entrySums";
import { openReview } from "../records/reviews";

/**
 * Checks the counters of a meter against its rows and rebuilds one that differs. A counter is compared with its rows in
 * one snapshot; of one that has more than a function may read the older ones are added up first (entrySums.ts).
 */

const PAGE_TRIES = 3;
/** Rows of small shards that are read together. A meter of few rows takes one function in all. */
const SMALL_ROWS = 500;

/** How far the check of a meter has come. */
export const shardsPlaceValidator = v.object({
  /** The next one to look at; null when all were. */
  shard: v.union(v.number(), v.null()),
  /** What the rebuilding added to the sum of the counters. */
  rebuiltUnits: v.number(),
});
export type ShardsPlace = Infer<typeof shardsPlaceValidator>;

export const FIRST_SHARD: ShardsPlace = { shard: 0, rebuiltUnits: 0 };

const pageValidator = v.object({
  rows: v.number(),
  /** Shards whose counter is not the sum of their rows, or that have too many rows to tell it here. */
  unsure: v.array(v.number()),
  /** The first shard is one of the latter, and the only one of this page. */
  isLong: v.boolean(),
  nextShard: v.union(v.number(), v.null()),
});
type Page = Infer<typeof pageValidator>;

/** Checks the counters of a meter from a place on, until all were looked at or the time is up. */
export async function checkShards(
  ctx: ActionCtx,
  meterId: Id<"meters">,
  from: ShardsPlace,
  watch: Watch,
): Promise<{ rebuilt: number; place: ShardsPlace }> {
  let { shard, rebuiltUnits } = from;
  let rebuilt = 0;
  while (shard !== null && !watch.isTimeUp()) {
    const page = await readPage(ctx, meterId, shard);
    await watch.onRows(page.rows);
    if (page.isLong && !(await shorten(ctx, { kind: "counter", meterId, shard }, watch))) break;
    for (const unsure of page.unsure) {
      const args = { meterId, shard: unsure };
      const done: { rows: number; changedUnits: number } = await ctx.runMutation(
        internal.model.metering.shardCheck.rebuild,
        args,
      );
      if (page.isLong) await watch.onRows(done.rows);
      if (done.changedUnits !== 0) rebuilt += 1;
      rebuiltUnits += done.changedUnits;
    }
    shard = page.nextShard;
  }
  return { rebuilt, place: { shard, rebuiltUnits } };
}

/** Reading changes nothing, so what a busy machine made too slow is read again. */
async function readPage(ctx: ActionCtx, meterId: Id<"meters">, shard: number): Promise<Page> {
  for (let triesLeft = PAGE_TRIES - 1; triesLeft > 0; triesLeft -= 1) {
    try {
      return await ctx.runQuery(internal.model.metering.shardCheck.page, { meterId, shard });
    } catch {
      continue;
    }
  }
  return await ctx.runQuery(internal.model.metering.shardCheck.page, { meterId, shard });
}

const shardArgs = { meterId: v.id("meters"), shard: v.number() };

/** Compares a shard, and then the shards behind it as long as they are small. */
export const page = internalQuery({
  args: shardArgs,
  returns: pageValidator,
  handler: async (ctx, { meterId, shard: first }): Promise<Page> => {
    const counters = await countersFrom(ctx, meterId, first);
    const isRight = (shard: number, units: number): boolean => units === (counters.get(shard) ?? 0);
    const counted = await unitsOf(ctx, { kind: "counter", meterId, shard: first });
    if (counted === null) {
      return { rows: 0, unsure: [first], isLong: true, nextShard: first + 1 < SHARDS ? first + 1 : null };
    }
    const unsure = isRight(first, counted.units) ? [] : [first];
    const small = await smallShardsBehind(ctx, meterId, first, SMALL_ROWS - counted.rows);
    let { rows } = counted;
    for (const [shard, its] of small.rows) {
      rows += its.length;
      if (!isRight(shard, sumUnits(its))) unsure.push(shard);
    }
    const nextShard = small.nextShard < SHARDS ? small.nextShard : null;
    return { rows, unsure, isLong: false, nextShard };
  },
});

/** Compares in its own snapshot and writes the counter where it differs. Returns by how much it did. */
export const rebuild = internalMutation({
  args: shardArgs,
  returns: v.object({ rows: v.number(), changedUnits: v.number() }),
  handler: async (ctx, { meterId, shard }) => {
    const meter = await ctx.db.get(meterId);
    const accountId = meter?.accountId ?? null;
    const nowMs = Date.now();
    const counted = await unitsOf(ctx, { kind: "counter", meterId, shard });
    if (counted === null) {
      const subject = `${meterId}/${shard}`;
      const detail = `check skipped: more than ${ENTRIES_MAX} new entries in counter ${shard}`;
      await openReview(ctx, { kind: "audit_too_large", subject, accountId, detail, nowMs });
      return { rows: 0, changedUnits: 0 };
    }
    const { units, rows } = counted;
    const counter = await ctx.db
      .query("shards")
      .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId).eq("shard", shard))
      .unique();
    const before = counter?.units ?? 0;
    if (units === before) return { rows, changedUnits: 0 };
    if (counter === null) await ctx.db.insert("shards", { meterId, shard, units });
    else await ctx.db.patch(counter._id, { units });
    const details = { meterId, shard, before, after: units };
    await recordAct(ctx, { actor: "reconciler", action: "counter_rebuilt", accountId, details, nowMs });
    return { rows, changedUnits: units - before };
  },
});

type Reader = Pick<QueryCtx, "db">;

async function countersFrom(ctx: Reader, meterId: Id<"meters">, shard: number): Promise<Map<number, number>> {
  const counters = await ctx.db
    .query("shards")
    .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId).gte("shard", shard))
    .take(SHARDS);
  return new Map(counters.map((counter) => [counter.shard, counter.units]));
}

/** The rows of the shards behind one, as many whole shards as come with `rowsMax` rows, and the first that is not among them. */
async function smallShardsBehind(
  ctx: Reader,
  meterId: Id<"meters">,
  shard: number,
  rowsMax: number,
): Promise<{ rows: ReadonlyMap<number, readonly Doc<"entries">[]>; nextShard: number }> {
  // Entries fall into shards at random, so where the first was large the next one is not tried.
  if (rowsMax <= 0) return { rows: new Map(), nextShard: shard + 1 };
  const found = await ctx.db
    .query("entries")
    .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId).gt("shard", shard))
    .take(rowsMax);
  // There may be more rows of the last one.
  const nextShard = found.length < rowsMax ? SHARDS : found.at(-1)!.shard;
  const rows = new Map<number, Doc<"entries">[]>();
  for (let each = shard + 1; each < nextShard; each += 1) rows.set(each, []);
  for (const row of found) rows.get(row.shard)?.push(row);
  return { rows, nextShard };
}
