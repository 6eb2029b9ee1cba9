import { FEATURE_CLICKS } from "../../../lib/billing/features";
import { classifyClick, type ClickClass, unitsOf } from "../../../lib/links/classify";
import type { CheckedClick } from "../../../lib/links/click";
import { type MeteredAccount, meterFinder, meterKey } from "../../../lib/ledger/meter";
import { HOUR_MS } from "../../../lib/shared/durations";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import type { EntryInput } from "../ledger/ledger";
import { addBilledUnits, addStats, billedUnitsOf, LINK_SHARDS } from "./counters";

export function refused(reason: string) {
  return { kind: "refused" as const, reason };
}

export async function findLink(ctx: MutationCtx, linkId: string): Promise<Doc<"links"> | null> {
  const id = ctx.db.normalizeId("links", linkId);
  return id === null ? null : await ctx.db.get(id);
}

/** The clicks up to the first one of another meter, so that one transaction touches one meter and one shard. */
export function headOf(metered: MeteredAccount, clicks: readonly CheckedClick[]): CheckedClick[] {
  const meterOf = meterFinder(metered, FEATURE_CLICKS);
  const nameOf = ({ atMs }: CheckedClick) => meterKey(meterOf(atMs));
  const first = clicks[0] === undefined ? "" : nameOf(clicks[0]);
  const end = clicks.findIndex((click) => nameOf(click) !== first);
  return clicks.slice(0, end === -1 ? clicks.length : end);
}

type ClickEntry = EntryInput & { readonly origin: { readonly kind: "click"; readonly class: ClickClass } };

/** The final class of each click, one after the other: with a cap, those billed before it count. */
export async function classified(
  ctx: MutationCtx,
  link: Doc<"links">,
  clicks: readonly CheckedClick[],
): Promise<ClickEntry[]> {
  const { inactiveSinceMs, capUnits } = link;
  let billedUnits = capUnits === null ? 0 : await billedUnitsOf(ctx, link._id);
  return clicks.map(({ key, atMs, served, seen, referrer, agent }) => {
    const verdict = classifyClick({ atMs, served, seen }, { inactiveSinceMs, capUnits, billedUnits });
    const units = unitsOf(verdict.class);
    billedUnits += units;
    return { key, atMs, units, origin: { kind: "click", linkId: link._id, ...verdict, referrer, agent } };
  });
}

export async function count(
  ctx: MutationCtx,
  link: Doc<"links">,
  entries: readonly ClickEntry[],
): Promise<void> {
  const shard = Math.floor(Math.random() * LINK_SHARDS);
  const units = entries.reduce((sum, entry) => sum + entry.units, 0);
  await addBilledUnits(ctx, link._id, shard, units);
  const counts = new Map<string, { hourMs: number; class: ClickClass; count: number }>();
  for (const { atMs, origin } of entries) {
    const hourMs = Math.floor(atMs / HOUR_MS) * HOUR_MS;
    const name = `${hourMs} ${origin.class}`;
    const known = counts.get(name) ?? { hourMs, class: origin.class, count: 0 };
    counts.set(name, { ...known, count: known.count + 1 });
  }
  for (const counted of counts.values()) await addStats(ctx, { linkId: link._id, shard, ...counted });
}
