import { type Breakdown, countriesOf, mergeBreakdowns } from "../../../lib/rules/links/breakdown";
import type { StatsClass } from "../../../lib/rules/links/classify";
import { HOUR_MS } from "../../../lib/shared/durations";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { clickTotalsOf, LINK_SHARDS } from "./counters";

/** Click statistics for charts. A refund searches only the hours that they list, so they must never be pruned. */

const QUARTER_MS = HOUR_MS / 4;

interface Counted {
  readonly atMs: number;
  readonly class: StatsClass;
  readonly count: number;
}

export async function addStats(
  ctx: MutationCtx,
  linkId: Id<"links">,
  shard: number,
  clicks: readonly Counted[],
): Promise<void> {
  const groups = new Map<string, Counted>();
  for (const click of clicks) {
    const name = `${Math.floor(click.atMs / QUARTER_MS)} ${click.class}`;
    groups.set(name, { ...click, count: click.count + (groups.get(name)?.count ?? 0) });
  }
  for (const { atMs, class: clickClass, count } of groups.values()) {
    const hourMs = Math.floor(atMs / HOUR_MS) * HOUR_MS;
    const quarter = Math.floor((atMs - hourMs) / QUARTER_MS);
    const row = await ctx.db
      .query("linkStats")
      .withIndex("by_link_hour", (q) =>
        q.eq("linkId", linkId).eq("hourMs", hourMs).eq("class", clickClass).eq("shard", shard),
      )
      .unique();
    const quarters = (row?.quarters ?? [0, 0, 0]).map((sum, index) =>
      index + 1 === quarter ? sum + count : sum,
    );
    if (row === null)
      await ctx.db.insert("linkStats", { linkId, hourMs, class: clickClass, shard, count, quarters });
    else await ctx.db.patch(row._id, { count: row.count + count, quarters });
  }
}

/** Sums rows by hour or by quarter of an hour, in time order. `hourMs` is the start of each period. */
export function sumStatsByPeriod(
  rows: readonly Doc<"linkStats">[],
  byQuarter: boolean,
): { hourMs: number; clicks: Record<string, number> }[] {
  const periods = new Map<number, Record<string, number>>();
  for (const { hourMs, class: clickClass, count, quarters = [] } of rows) {
    const parts = byQuarter ? [quarters.reduce((rest, part) => rest - part, count), ...quarters] : [count];
    for (const [index, part] of parts.entries()) {
      if (part === 0) continue;
      const startMs = hourMs + index * QUARTER_MS;
      const clicks = periods.get(startMs) ?? {};
      periods.set(startMs, { ...clicks, [clickClass]: (clicks[clickClass] ?? 0) + part });
    }
  }
  return Array.from(periods, ([hourMs, clicks]) => ({ hourMs, clicks })).toSorted(
    (a, b) => a.hourMs - b.hourMs,
  );
}

export async function addBreakdown(
  ctx: MutationCtx,
  linkId: Id<"links">,
  shard: number,
  added: Breakdown,
): Promise<void> {
  const row = await ctx.db
    .query("linkBreakdowns")
    .withIndex("by_link_shard", (q) => q.eq("linkId", linkId).eq("shard", shard))
    .unique();
  if (row === null) await ctx.db.insert("linkBreakdowns", { linkId, shard, ...added });
  else await ctx.db.patch(row._id, mergeBreakdowns([row, added]));
}

export async function readBreakdown(
  ctx: Pick<QueryCtx, "db">,
  linkId: Id<"links">,
): Promise<Required<Breakdown> & { earlierClicks: number }> {
  const breakdown = mergeBreakdowns(
    await ctx.db
      .query("linkBreakdowns")
      .withIndex("by_link_shard", (q) => q.eq("linkId", linkId))
      .take(LINK_SHARDS),
  );
  const covered = breakdown.devices.reduce((sum, { clicks }) => sum + clicks, 0);
  // The breakdown keeps refunded clicks, because it has merged its small sources and cannot subtract from them.
  const { billedUnits, refundedUnits } = await clickTotalsOf(ctx, linkId);
  const countries = countriesOf(breakdown, covered);
  return { ...breakdown, countries, earlierClicks: billedUnits + refundedUnits - covered };
}
