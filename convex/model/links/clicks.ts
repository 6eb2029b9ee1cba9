import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { classifyClick, unitsOf } from "../../../lib/rules/links/classify";
import type { CheckedClick } from "../../../lib/rules/links/click";
import { type MeteredAccount, meterFinder, meterKey } from "../../../lib/rules/ledger/meter";
import { breakdownOf } from "../../../lib/rules/links/breakdown";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import type { EntryInput } from "../ledger/ledger";
import { billWithinCap, randomShard } from "./counters";
import { addBreakdown, addStats } from "./stats";

export function refusedClickResult(reason: string) {
  return { kind: "refused" as const, reason };
}

export async function findLink(ctx: Pick<QueryCtx, "db">, linkId: string): Promise<Doc<"links"> | null> {
  const id = ctx.db.normalizeId("links", linkId);
  return id === null ? null : await ctx.db.get(id);
}

/**
 * Returns the leading clicks that belong to the same meter, so that one transaction writes only one meter and one
 * shard.
 */
export function leadingClicksOfOneMeter(
  metered: MeteredAccount,
  clicks: readonly CheckedClick[],
): CheckedClick[] {
  const meterOf = meterFinder(metered, FEATURE_CLICKS);
  const nameOf = ({ atMs }: CheckedClick) => meterKey(meterOf(atMs));
  const first = clicks[0] === undefined ? "" : nameOf(clicks[0]);
  const end = clicks.findIndex((click) => nameOf(click) !== first);
  return clicks.slice(0, end === -1 ? clicks.length : end);
}

/** Gives each click its final class and updates the link's counters. Returns the ledger entries to write. */
export async function countClicks(
  ctx: MutationCtx,
  link: Doc<"links">,
  account: Doc<"accounts">,
  clicks: readonly CheckedClick[],
): Promise<EntryInput[]> {
  const { _id: linkId, inactiveSinceMs, expiresAtMs, capUnits } = link;
  const shard = randomShard();
  const blocks = [...(link.blocks ?? []), ...(account.linkBlocks ?? [])];
  const uncapped = { inactiveSinceMs, blocks, expiresAtMs, capUnits: null, billedUnits: 0 };
  const wantedUnits = clicks.filter((click) => classifyClick(click, uncapped).class === "billable").length;
  const billedUnits = await billWithinCap(ctx, link, shard, wantedUnits);
  const state = billedUnits === null ? uncapped : { ...uncapped, capUnits, billedUnits };
  const entries = clicks.map((click) => {
    const { key, atMs, referrer, agent } = click;
    const verdict = classifyClick(click, state);
    const units = unitsOf(verdict.class);
    state.billedUnits += units;
    return { key, atMs, units, origin: { kind: "click" as const, linkId, ...verdict, referrer, agent } };
  });
  await addStats(
    ctx,
    linkId,
    shard,
    entries.map(({ atMs, origin }) => ({ atMs, class: origin.class, count: 1 })),
  );
  const billed = clicks.filter((_, index) => entries[index]?.units === 1);
  if (billed.length > 0) await addBreakdown(ctx, linkId, shard, breakdownOf(billed));
  return entries;
}
