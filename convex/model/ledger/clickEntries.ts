import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { SHARD_COUNT } from "../../../lib/rules/ledger/shard";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { metersOfCycle } from "./meterState";

type Entry = Doc<"entries">;
type Reader = Pick<QueryCtx, "db">;
type CycleId = Pick<Doc<"meters">, "accountId" | "cycle">;

/** Each meter takes 64 of Convex's 4,096 reads, and a page of refunds 2,000. A plan change at Kinde adds a meter. */
export const CLICK_METERS_MAX = 30;

export async function hasTooManyClickMeters(ctx: Reader, { accountId, cycle }: CycleId): Promise<boolean> {
  return (await metersOfCycle(ctx, accountId, FEATURE_CLICKS, cycle)).length > CLICK_METERS_MAX;
}

/**
 * Returns up to `count` of a cycle's click entries, oldest first by creation time. A click has no budget, so no single
 * index has that order, and every click would pay for a new one. This merges the ranges of the meters' counters instead.
 */
export async function readClickEntries(
  ctx: Reader,
  { accountId, cycle }: CycleId,
  { from, until }: { readonly from: number; readonly until: number },
  count: number,
): Promise<Entry[]> {
  const heads: { entry: Entry; rest: AsyncIterator<Entry> }[] = [];
  const advance = async (rest: AsyncIterator<Entry>): Promise<void> => {
    const next = await rest.next();
    if (next.done) return;
    const later = heads.findIndex(({ entry }) => entry._creationTime > next.value._creationTime);
    heads.splice(later < 0 ? heads.length : later, 0, { entry: next.value, rest });
  };
  for (const meter of await metersOfCycle(ctx, accountId, FEATURE_CLICKS, cycle)) {
    const ranges = Array.from({ length: SHARD_COUNT }, (_, shard) =>
      ctx.db
        .query("entries")
        .withIndex("by_meter_shard", (q) =>
          q.eq("meterId", meter._id).eq("shard", shard).gte("_creationTime", from).lt("_creationTime", until),
        ),
    );
    await Promise.all(ranges.map((range) => advance(range[Symbol.asyncIterator]())));
  }
  const entries: Entry[] = [];
  for (let head = heads.shift(); head !== undefined; head = heads.shift()) {
    if (entries.push(head.entry) === count) break;
    await advance(head.rest);
  }
  return entries;
}
