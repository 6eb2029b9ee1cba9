import { nextSpelling, randomCode } from "../../../lib/rules/links/code";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findLinkByCode } from "./counters";

type Reader = Pick<QueryCtx, "db">;

/** A random code is taken once in a thousand tries at ten million links. */
const CODE_TRIES_MAX = 5;

/** The link a visitor means: the exact match, else the only one that differs just in case. */
export async function findVisitedLink(ctx: Reader, code: string): Promise<Doc<"links"> | null> {
  const exact = await findLinkByCode(ctx, code);
  if (exact !== null) return exact;
  const [only = null, ...others] = await findSpellings(ctx, code);
  return others.length === 0 ? only : null;
}

/** The link that keeps an account from using a code: one with that code, or in any case a blocked one or another account's. */
export async function findConflict(
  ctx: Reader,
  accountId: Id<"accounts">,
  code: string,
): Promise<Doc<"links"> | null> {
  const spellings = await findSpellings(ctx, code);
  if (spellings.length === 0) return null;
  return (
    (await findLinkByCode(ctx, code)) ??
    spellings.find((link) => link.accountId !== accountId) ??
    (await ctx.db
      .query("links")
      .withIndex("by_blocked_code", (q) => q.eq("blockedCode", code.toLowerCase()))
      .first())
  );
}

export async function freeCode(ctx: Reader): Promise<string> {
  for (let tries = 0; tries < CODE_TRIES_MAX; tries++) {
    const code = randomCode((count) => crypto.getRandomValues(new Uint8Array(count)));
    if ((await findSpellings(ctx, code)).length === 0) return code;
  }
  throw new Error(`${CODE_TRIES_MAX} random codes were all taken`);
}

/** Links with this code in any case that sort after `after`, including deleted ones. The default count shows every owner and any ambiguity. */
export async function findSpellings(
  ctx: Reader,
  code: string,
  count = 2,
  after = "",
): Promise<Doc<"links">[]> {
  const folded = code.toLowerCase();
  // Links that share a folded code have one owner.
  const found = await ctx.db
    .query("links")
    .withIndex("by_folded_code", (q) => q.eq("foldedCode", folded).gt("code", after))
    .take(count);
  // Links without a folded code need no migration: a skip scan jumps from one possible spelling to the next.
  for (let next = nextSpelling(code, after); next !== null;) {
    const from: string = next;
    const link = await ctx.db
      .query("links")
      .withIndex("by_folded_code", (q) => q.eq("foldedCode", undefined).gte("code", from))
      .first();
    if (link === null) break;
    if (link.code.toLowerCase() === folded) found.push(link);
    next = nextSpelling(code, link.code);
  }
  return found;
}
