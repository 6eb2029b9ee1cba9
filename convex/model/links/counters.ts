import { shortLinkSettingsOf, type ShortLinkSettings } from "../../../lib/rules/links/short-links";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";

/** Link lookups and click counters, shared by links.ts and clicks.ts. */

type Reader = Pick<QueryCtx, "db">;

/**
 * The number of counter shards per link. This is fewer than a meter has, because each web process sends only one batch
 * per link at a time, and listing links must read every shard.
 */
export const LINK_SHARDS = 16;
/** Refunds have a further shard of their own, so that they do not conflict with the link's new clicks. */
export const REFUND_SHARD = LINK_SHARDS;

export function shortLinks(): ShortLinkSettings {
  const { HOLDFAST_SHORT_URL: shortUrl, KINDE_SITE_URL: siteUrl } = process.env;
  if (!shortUrl && !siteUrl)
    refuse(
      "unavailable",
      "Short links need an address. Set KINDE_SITE_URL or HOLDFAST_SHORT_URL on the Convex deployment",
    );
  return shortLinkSettingsOf(shortUrl, siteUrl);
}

/** Finds a link by its exact code. Deleted links are included, because their codes stay reserved. */
export function findLinkByCode(ctx: Reader, code: string): Promise<Doc<"links"> | null> {
  return ctx.db
    .query("links")
    .withIndex("by_code", (q) => q.eq("code", code))
    .unique();
}

function countersOf(ctx: Reader, linkId: Id<"links">): Promise<Doc<"linkTotals">[]> {
  return ctx.db
    .query("linkTotals")
    .withIndex("by_link_shard", (q) => q.eq("linkId", linkId))
    .take(LINK_SHARDS + 1);
}

function findCounter(ctx: Reader, linkId: Id<"links">, shard: number): Promise<Doc<"linkTotals"> | null> {
  return ctx.db
    .query("linkTotals")
    .withIndex("by_link_shard", (q) => q.eq("linkId", linkId).eq("shard", shard))
    .unique();
}

/** Returns the link's billed clicks, without those that were refunded, and the refunded ones. */
export async function clickTotalsOf(
  ctx: Reader,
  linkId: Id<"links">,
): Promise<{ billedUnits: number; refundedUnits: number }> {
  const counters = await countersOf(ctx, linkId);
  return {
    billedUnits: counters.reduce((sum, { billedUnits }) => sum + billedUnits, 0),
    refundedUnits: Math.abs(counters.find(({ shard }) => shard === REFUND_SHARD)?.billedUnits ?? 0),
  };
}

/** Lowers the link's billed clicks, which also returns them to its cap. */
export async function subtractRefundedClicks(
  ctx: MutationCtx,
  linkId: Id<"links">,
  units: number,
): Promise<void> {
  const counter = await findCounter(ctx, linkId, REFUND_SHARD);
  if (counter === null)
    await ctx.db.insert("linkTotals", { linkId, shard: REFUND_SHARD, billedUnits: -units });
  else await ctx.db.patch(counter._id, { billedUnits: counter.billedUnits - units });
}

/**
 * Adds as many of `units` to a shard as the link's click cap allows. Returns null if all of them fit. Otherwise returns
 * the link's total before this call.
 *
 * Reading every shard to check the cap would conflict with every other writer of the link. Instead, each shard reserves
 * part of the remaining cap, and the other shards are read only when that part is used up. Billed plus reserved units
 * never exceed the cap.
 */
export async function billWithinCap(
  ctx: MutationCtx,
  { _id: linkId, capUnits }: Doc<"links">,
  shard: number,
  units: number,
): Promise<number | null> {
  if (units === 0) return null;
  const own = await findCounter(ctx, linkId, shard);
  const add = async (addedUnits: number, reservedUnits?: number): Promise<null> => {
    const fields = { billedUnits: (own?.billedUnits ?? 0) + addedUnits, reservedUnits };
    if (own === null) await ctx.db.insert("linkTotals", { linkId, shard, ...fields });
    else await ctx.db.patch(own._id, fields);
    return null;
  };
  if (capUnits === null) return await add(units);
  const ownReserved = own?.reservedUnits ?? 0;
  if (ownReserved >= units) return await add(units, ownReserved - units);

  const counters = await countersOf(ctx, linkId);
  const billed = counters.reduce((sum, { billedUnits }) => sum + billedUnits, 0);
  const reserved = counters.reduce((sum, { reservedUnits = 0 }) => sum + reservedUnits, 0);
  const spare = capUnits - billed - (reserved - ownReserved) - units;
  if (spare >= 0) return await add(units, Math.floor(spare / LINK_SHARDS));
  if (reserved > 0) await releaseReservations(ctx, linkId);
  if (billed < capUnits) await add(Math.min(units, capUnits - billed));
  return billed + units <= capUnits ? null : billed;
}

/** Releases the part of the cap that each shard has reserved. It must be called when a link's cap changes. */
export async function releaseReservations(ctx: MutationCtx, linkId: Id<"links">): Promise<void> {
  for (const { _id, reservedUnits = 0 } of await countersOf(ctx, linkId)) {
    if (reservedUnits > 0) await ctx.db.patch(_id, { reservedUnits: undefined });
  }
}

export function randomShard(): number {
  return Math.floor(Math.random() * LINK_SHARDS);
}
