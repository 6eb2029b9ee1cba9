import { stream } from "convex-helpers/server/stream";
import { type Infer, v } from "convex/values";
import { parseLinkSearch } from "../lib/rules/links/search";
import { must } from "../lib/shared/assert";
import type { Doc, Id } from "./_generated/dataModel";
import type { QueryCtx } from "./_generated/server";
import { operatorMutation, operatorQuery } from "./lib/functions";
import { refuse } from "./lib/refuse";
import { findAccountFollowingMerge } from "./lib/lookups";
import { checkPageSize, readBoundedPage } from "./lib/pagination";
import { GateState } from "./model/gate/state";
import { accountBlockOf, blockValidator, setAccountBlock, setLinkBlock } from "./model/links/blocks";
import { hasUsedUpClicks } from "./model/links/clickLimit";
import { findLink } from "./model/links/clicks";
import { shortLinks } from "./model/links/counters";
import { linkValidator, toLinkView } from "./model/links/links";
import { isOriginScanPending } from "./model/links/origins";
import { searchLinks } from "./model/links/search";
import { unbilledClicksOf } from "./model/metering/unbilledUsage";
import schema from "./schema";

export const experimental_reuseContext = true;

/** How operators find and block abusive short links, through the API and the dashboard. Deleted links are included. */

const ownedLinkValidator = v.object({
  ...linkValidator.fields,
  accountId: v.string(),
  accountName: v.string(),
  deletedAtMs: v.union(v.number(), v.null()),
});
const textOrNull = v.union(v.string(), v.null());
const pageArgs = { cursor: textOrNull, limit: v.number() };
const pageFields = { links: v.array(ownedLinkValidator), cursor: textOrNull };

async function ownerOf(ctx: QueryCtx, accountId: Id<"accounts">): Promise<Doc<"accounts">> {
  return must(await ctx.db.get(accountId), `account ${accountId} is missing`);
}

async function viewOwned(ctx: QueryCtx, link: Doc<"links">): Promise<Infer<typeof ownedLinkValidator>> {
  const { accountId, deletedAtMs } = link;
  const account = await ownerOf(ctx, accountId);
  return { ...(await toLinkView(ctx, link, account)), accountId, accountName: account.name, deletedAtMs };
}

async function requireOwner(ctx: QueryCtx, accountId: string): Promise<Doc<"accounts">> {
  return (await findAccountFollowingMerge(ctx, accountId)) ?? refuse("not_found", "Account not found");
}

/**
 * Searches all short links. Invalid search text returns `error` instead of throwing, because the screen searches while
 * the operator is still typing.
 */
export const search = operatorQuery({
  allowReadOnly: true,
  args: { query: v.string(), ...pageArgs },
  returns: v.object({
    ...pageFields,
    /** The owners on this page whose short links are paused by a click limit. */
    pausedAccountIds: v.optional(v.array(v.string())),
    error: v.optional(v.string()),
    isIndexing: v.optional(v.literal(true)),
  }),
  handler: async (ctx, { query, ...request }) => {
    checkPageSize(request.limit);
    const parsed = parseLinkSearch(query, shortLinks().ownHosts);
    if (parsed.kind === "invalid") return { links: [], cursor: null, error: parsed.message };
    const { rows, cursor } = await searchLinks(ctx, parsed, request);
    const links = await Promise.all(rows.map((link) => viewOwned(ctx, link)));
    const isIndexing = ("domainKey" in parsed && (await isOriginScanPending(ctx))) || undefined;
    const pausedAccountIds: string[] = [];
    for (const accountId of new Set(rows.map((link) => link.accountId)))
      if (await hasUsedUpClicks(new GateState(ctx, await ownerOf(ctx, accountId), Date.now())))
        pausedAccountIds.push(accountId);
    return { links, cursor, isIndexing, pausedAccountIds };
  },
});

export const linksOfAccount = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...pageArgs },
  returns: v.object({ ...pageFields, accountBlock: blockValidator }),
  handler: async (ctx, { accountId, cursor, limit }) => {
    checkPageSize(limit);
    const account = await requireOwner(ctx, accountId);
    const all = stream(ctx.db, schema)
      .query("links")
      .withIndex("by_owner", (q) => q.eq("accountId", account._id))
      .order("desc");
    const page = await readBoundedPage(all, { cursor, numItems: limit });
    const links = await Promise.all(page.rows.map((link) => viewOwned(ctx, link)));
    return { links, cursor: page.cursor, accountBlock: accountBlockOf(account) };
  },
});

/** The clicks that cannot be billed because the customer has no plan at the provider. */
export const unbilledClicks = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string() },
  returns: v.number(),
  handler: async (ctx, { accountId }) => await unbilledClicksOf(ctx, await requireOwner(ctx, accountId)),
});

/** Blocks one link, or lifts the link's own block if `reason` is null. */
export const blockLink = operatorMutation({
  args: { linkId: v.string(), reason: textOrNull },
  returns: v.object({ link: ownedLinkValidator }),
  handler: async (ctx, { linkId, reason }) => {
    const link = (await findLink(ctx, linkId)) ?? refuse("not_found", "Link not found");
    await setLinkBlock(ctx, link, { reason, actor: ctx.actor, nowMs: Date.now() });
    return { link: await viewOwned(ctx, (await ctx.db.get(link._id))!) };
  },
});

/** Blocks all of an account's links, or lifts that block if `reason` is null. */
export const blockAccountLinks = operatorMutation({
  args: { accountId: v.string(), reason: textOrNull },
  returns: v.object({ accountBlock: blockValidator }),
  handler: async (ctx, { accountId, reason }) => {
    const account = await requireOwner(ctx, accountId);
    await setAccountBlock(ctx, account, { reason, actor: ctx.actor, nowMs: Date.now() });
    return { accountBlock: accountBlockOf(await ctx.db.get(account._id)) };
  },
});
