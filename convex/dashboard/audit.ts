import { mergedStream, type QueryStream, stream } from "convex-helpers/server/stream";
import { type Infer, v } from "convex/values";

import { detailsText } from "../../lib/rules/dashboard/audit-details";
import { auditActionLabel } from "../../lib/rules/dashboard/audit-labels";
import { parseLinkSearch } from "../../lib/rules/links/search";
import type { Doc } from "../_generated/dataModel";
import type { QueryCtx } from "../_generated/server";
import { readUnits } from "../model/catalog/features";
import { shortLinks } from "../model/links/counters";
import { findAccountsByIdOrEmail } from "../model/records/idSearch";
import { operatorQuery } from "../lib/functions";
import { readBoundedPage } from "../lib/pagination";
import { createActorLookup, createAccountNameLookup, ownerValidator } from "../model/records/displayNames";
import { anyContainsText } from "../lib/lookups";
import schema from "../schema";
import { cursorValidator, NEWEST, SEARCH_PAGE, searchText } from "../model/dashboard/search";

export const experimental_reuseContext = true;

const auditLineValidator = v.object({
  id: v.string(),
  actor: v.string(),
  /** The actor's own account, if the actor is a user who has one. */
  actorAccount: ownerValidator,
  action: v.string(),
  account: ownerValidator,
  details: schema.tables.audit.validator.fields.details,
  atMs: v.number(),
});

export const list = operatorQuery({
  allowReadOnly: true,
  args: { action: v.optional(v.string()), text: searchText, cursor: cursorValidator },
  returns: v.object({ lines: v.array(auditLineValidator), cursor: cursorValidator }),
  handler: async (ctx, { action, text: part, cursor }) => {
    const ownerOf = createAccountNameLookup(ctx);
    const actorOf = createActorLookup(ctx);
    const isWanted = (line: Doc<"audit">) => action === undefined || line.action === action;
    const view = async (rows: readonly Doc<"audit">[]) => {
      const lines: Infer<typeof auditLineValidator>[] = [];
      for (const { _id: id, actor, action: done, accountId, details, atMs } of rows) {
        const owners = { account: await ownerOf(accountId), actorAccount: await actorOf(actor) };
        lines.push({ id, actor, action: done, ...owners, details, atMs });
      }
      return lines;
    };
    const id = ctx.db.normalizeId("audit", part ?? "");
    const named = id === null ? null : await ctx.db.get(id);
    if (named !== null) return { lines: await view([named].filter(isWanted)), cursor: null };
    const names = { planName: String, addOnName: String, formatTime: String, unitOf: await readUnits(ctx) };
    const exact = await auditEntriesMatching(ctx, part);
    const search = parseLinkSearch(part ?? "", shortLinks().ownHosts);
    const code = search.kind === "code" ? search.code : undefined;
    const rows: QueryStream<Doc<"audit">> = exact ?? stream(ctx.db, schema).query("audit").order("desc");
    const matching = rows.filterWith(async (line) => {
      if (!isWanted(line)) return false;
      if (part === undefined || exact !== null) return true;
      if (code !== undefined && line.details["code"] === code) return true;
      const owner = await ownerOf(line.accountId);
      const actor = await actorOf(line.actor);
      return anyContainsText(
        [
          line.actor,
          actor?.name,
          owner?.name,
          line.accountId,
          JSON.stringify(line.details),
          auditActionLabel(line.action),
          detailsText(line.details, names),
        ],
        part,
      );
    });
    const page = await readBoundedPage(matching, { cursor, ...SEARCH_PAGE });
    return { lines: await view(page.rows), cursor: page.cursor };
  },
});

/**
 * Streams the audit entries whose actor or account exactly matches the text, without duplicates. Returns null if
 * nothing matches exactly.
 */
async function auditEntriesMatching(
  ctx: QueryCtx,
  text: string | undefined,
): Promise<QueryStream<Doc<"audit">> | null> {
  const name = text?.trim() ?? "";
  if (name === "") return null;
  const found = await findAccountsByIdOrEmail(ctx, text);
  const accounts = new Set(found.map(({ _id }) => _id));
  const byAccount = [...accounts].map((id) =>
    stream(ctx.db, schema)
      .query("audit")
      .withIndex("by_account", (q) => q.eq("accountId", id))
      .order("desc"),
  );
  const actors = new Set([name, ...found.flatMap(({ kindeUserId }) => kindeUserId ?? [])]);
  const done = [...actors].map((actor) =>
    stream(ctx.db, schema)
      .query("audit")
      .withIndex("by_actor", (q) => q.eq("actor", actor))
      .order("desc"),
  );
  const hasActed = (await Promise.all(done.map((lines) => lines.first()))).some((line) => line !== null);
  if (!hasActed && byAccount.length === 0) return null;
  const elsewhere = done.map((lines) =>
    lines.filterWith(async ({ accountId }) => accountId === null || !accounts.has(accountId)),
  );
  return mergedStream([...elsewhere, ...byAccount], NEWEST);
}
