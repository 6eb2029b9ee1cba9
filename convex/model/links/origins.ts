import { domainKeyOf, originOfTarget } from "../../../lib/rules/links/search";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { scheduledMutation } from "../../lib/background";

export const experimental_reuseContext = true;

/*
 * Lists the origins that links lead to, sorted so that a domain's subdomains are adjacent. The search then finds their
 * links through the indexes of URLs, which cannot match the end of a host.
 */

export const URL_FIELDS = ["location", "overCapLocation", "expiredLocation"] as const;
export type UrlField = (typeof URL_FIELDS)[number];

/** Links per step of the scan. Each needs up to three queries and writes. */
const SCAN_LINKS_MAX = 200;
/** The pause between steps, which leaves the database to other work. */
const SCAN_PAUSE_MS = 200;
/** A scan that has made no step for this long has lost its scheduled function. */
const SCAN_STALLED_MS = MINUTE_MS;

/** Adds the origins of a link's URLs. An origin is never removed, because one without links only matches nothing. */
export async function recordOrigins(
  ctx: MutationCtx,
  link: Partial<Pick<Doc<"links">, UrlField>>,
): Promise<void> {
  for (const field of URL_FIELDS) {
    const origin = originOfTarget(link[field]);
    if (origin === null) continue;
    const key = `${domainKeyOf(origin)} ${origin} ${field}`;
    const known = await ctx.db
      .query("linkOrigins")
      .withIndex("by_key", (q) => q.eq("key", key))
      .first();
    if (known === null) await ctx.db.insert("linkOrigins", { key, origin, field });
  }
}

/** Whether some links from an earlier release may not have their origins listed yet. */
export async function isOriginScanPending(ctx: Pick<QueryCtx, "db">): Promise<boolean> {
  return (await ctx.db.query("linkOriginScan").first())?.after !== null;
}

/** Starts or resumes the scan that lists the origins of links from earlier releases. */
export async function resumeOriginScan(ctx: MutationCtx, nowMs: number): Promise<void> {
  const scan = await ctx.db.query("linkOriginScan").first();
  if (scan === null || Math.abs(nowMs - scan.steppedAtMs) > SCAN_STALLED_MS) await scanPage(ctx, scan, nowMs);
}

export const scanNextPage = scheduledMutation({
  args: {},
  handler: async (ctx): Promise<void> =>
    scanPage(ctx, await ctx.db.query("linkOriginScan").first(), Date.now()),
});

async function scanPage(ctx: MutationCtx, scan: Doc<"linkOriginScan"> | null, nowMs: number): Promise<void> {
  const from = scan === null ? 0 : scan.after;
  if (from === null) return;
  const links = await ctx.db
    .query("links")
    .withIndex("by_creation_time", (q) => q.gt("_creationTime", from))
    .take(SCAN_LINKS_MAX);
  for (const link of links) await recordOrigins(ctx, link);
  const progress = { after: links[SCAN_LINKS_MAX - 1]?._creationTime ?? null, steppedAtMs: nowMs };
  if (scan === null) await ctx.db.insert("linkOriginScan", progress);
  else await ctx.db.patch(scan._id, progress);
  if (progress.after !== null)
    await ctx.scheduler.runAfter(SCAN_PAUSE_MS, internal.model.links.origins.scanNextPage, {});
}
