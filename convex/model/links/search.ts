import { type QueryStream, stream } from "convex-helpers/server/stream";
import { domainKeyOf, type LinkSearch, matchesPrefix, originOfTarget } from "../../../lib/rules/links/search";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { readBoundedPage, refuseCursor } from "../../lib/pagination";
import schema from "../../schema";
import { findCaseVariants } from "./codes";
import { findLinkByCode } from "./counters";
import { URL_FIELDS, type UrlField } from "./origins";

/**
 * Lets operators search all short links. The indexed fields exist on links from every release. Only the search for
 * subdomains needs the list in origins.ts.
 */

/** The indexed URL fields. Fallback URLs are searched too, because they also redirect visitors. */
const INDEXES = {
  location: "by_location",
  overCapLocation: "by_over_cap_location",
  expiredLocation: "by_expired_location",
} as const;
/**
 * The maximum number of links read per index range. A search reads up to 24 ranges, so even with links of 9 KB it stays
 * below the 16 MiB that a query may read.
 */
const RANGE_ROWS_MAX = 70;
/** The maximum number of links read for subdomains. A search for a host reads 12 other ranges, which leaves 12. */
const SUBDOMAIN_ROWS_MAX = 12 * RANGE_ROWS_MAX;
/** The maximum number of subdomains' origins that one page visits. Each costs a query. */
const ORIGINS_MAX = 200;

interface Range {
  readonly field: UrlField;
  readonly prefix: string;
}

interface PageRequest {
  readonly cursor: string | null;
  readonly limit: number;
}

interface Page {
  readonly rows: Doc<"links">[];
  readonly cursor: string | null;
}

export async function searchLinks(
  ctx: QueryCtx,
  search: Exclude<LinkSearch, { kind: "invalid" }>,
  request: PageRequest,
): Promise<Page> {
  if (search.kind === "code") return await pageOfCode(ctx, search.code, request);
  const ranges = rangesOf(search.prefixes);
  const { domainKey } = search;
  if (domainKey !== undefined) return await pageOfDomain(ctx, domainKey, ranges, request);
  const isWider = search.widerPrefixes.length > 0 && !(await hasMatch(ctx, ranges));
  return await pageOf(ctx, isWider ? rangesOf(search.widerPrefixes) : ranges, request);
}

/**
 * Returns the link with the exact code, and then those that differ in letter case, sorted by code. The cursor holds the
 * last code returned.
 */
async function pageOfCode(ctx: QueryCtx, code: string, { cursor, limit }: PageRequest): Promise<Page> {
  const after = /^code\.(.*)$/.exec(cursor ?? "code.")?.[1];
  if (after === undefined || (after !== "" && after.toLowerCase() !== code.toLowerCase())) refuseCursor();
  const exact = cursor === null ? await findLinkByCode(ctx, code) : null;
  const others = (await findCaseVariants(ctx, code, limit + 2, after))
    .filter((link) => link.code !== code)
    .toSorted((one, other) => (one.code < other.code ? -1 : 1));
  const found = exact === null ? others : [exact, ...others];
  const rows = found.slice(0, limit);
  const last = rows.findLast((link) => link !== exact)?.code ?? "";
  return { rows, cursor: found.length > limit ? `code.${last}` : null };
}

function rangesOf(prefixes: readonly string[]): Range[] {
  return URL_FIELDS.flatMap((field) => prefixes.map((prefix) => ({ field, prefix })));
}

/**
 * Streams the links whose URL starts with `prefix`. The range ends at the DEL character, which sorts after every
 * character of a stored URL, because those are ASCII.
 */
function rowsOf(ctx: QueryCtx, { field, prefix }: Range): QueryStream<Doc<"links">> {
  return stream(ctx.db, schema)
    .query("links")
    .withIndex(INDEXES[field], (q) => q.gte(field, prefix).lt(field, `${prefix}\u007f`));
}

const isIn = (link: Doc<"links">, { field, prefix }: Range): boolean => matchesPrefix(link[field], prefix);

async function hasMatch(ctx: QueryCtx, ranges: readonly Range[]): Promise<boolean> {
  for (const range of ranges)
    if ((await rowsOf(ctx, range).take(RANGE_ROWS_MAX)).some((link) => isIn(link, range))) return true;
  return false;
}

/** Reads the ranges in order. A cursor is a range's index and a position within that range. */
async function pageOf(
  ctx: QueryCtx,
  ranges: readonly Range[],
  { cursor, limit }: PageRequest,
): Promise<Page> {
  const [, first, position] = /^(\d+)\.(.*)$/.exec(cursor ?? "0.") ?? [];
  if (!(Number(first) < ranges.length)) refuseCursor();
  const rows: Doc<"links">[] = [];
  for (const [index, range] of ranges.entries()) {
    if (index < Number(first)) continue;
    if (rows.length === limit) return { rows, cursor: `${index}.` };
    // A link can match several ranges, such as by its target and its fallback. List it only in the first range that it
    // matches.
    const matches = rowsOf(ctx, range).filterWith((link) =>
      Promise.resolve(ranges.findIndex((each) => isIn(link, each)) === index),
    );
    const page = await readBoundedPage(matches, {
      cursor: (index === Number(first) && position) || null,
      numItems: limit - rows.length,
      maximumRowsRead: RANGE_ROWS_MAX,
    });
    rows.push(...page.rows);
    if (page.cursor !== null) return { rows, cursor: `${index}.${page.cursor}` };
  }
  return { rows, cursor: null };
}

/** Returns the links to a host, which are in `ranges`, and then those to its subdomains. */
async function pageOfDomain(
  ctx: QueryCtx,
  domainKey: string,
  ranges: readonly Range[],
  request: PageRequest,
): Promise<Page> {
  if (request.cursor?.startsWith("sub.")) return await pageOfSubdomains(ctx, domainKey, ranges, request);
  const own = await pageOf(ctx, ranges, request);
  if (own.cursor !== null) return own;
  const limit = request.limit - own.rows.length;
  const below = await pageOfSubdomains(ctx, domainKey, ranges, { cursor: null, limit });
  return { rows: [...own.rows, ...below.rows], cursor: below.cursor };
}

/** Reads the origins below a domain in order. A cursor is an origin's id and a position among its links. */
async function pageOfSubdomains(
  ctx: QueryCtx,
  domainKey: string,
  ownRanges: readonly Range[],
  { cursor, limit }: PageRequest,
): Promise<Page> {
  const [, firstId = "", position] = /^sub\.(\w+)\.(.*)$/.exec(cursor ?? "") ?? [];
  const id = ctx.db.normalizeId("linkOrigins", firstId);
  const first = id && (await ctx.db.get(id));
  if (cursor !== null && !first?.key.startsWith(domainKey)) refuseCursor();
  // The keys of the domain itself continue with a space, which sorts before "!".
  const origins = await ctx.db
    .query("linkOrigins")
    .withIndex("by_key", (q) => q.gte("key", first?.key ?? `${domainKey}!`).lt("key", `${domainKey}\u007f`))
    .take(ORIGINS_MAX + 1);
  const rows: Doc<"links">[] = [];
  let readCount = 0;
  for (const [index, { _id, origin, field }] of origins.entries()) {
    const isOwn = ownRanges.some(({ prefix }) => prefix === origin);
    if (isOwn && index < ORIGINS_MAX) continue;
    if (rows.length === limit || index === ORIGINS_MAX || readCount + RANGE_ROWS_MAX > SUBDOMAIN_ROWS_MAX)
      return { rows, cursor: `sub.${_id}.` };
    const matches = rowsOf(ctx, { field, prefix: origin }).filterWith((link) => {
      readCount += 1;
      // List a link only once: with the domain itself, or else under its first URL that is on a subdomain.
      const listedField = URL_FIELDS.find((each) => domainKeyOf(link[each] ?? "").startsWith(domainKey));
      const isListedHere = listedField === field && originOfTarget(link[field]) === origin;
      return Promise.resolve(isListedHere && !ownRanges.some((range) => isIn(link, range)));
    });
    const page = await readBoundedPage(matches, {
      cursor: (index === 0 && position) || null,
      numItems: limit - rows.length,
      maximumRowsRead: RANGE_ROWS_MAX,
    });
    rows.push(...page.rows);
    if (page.cursor !== null) return { rows, cursor: `sub.${_id}.${page.cursor}` };
  }
  return { rows, cursor: null };
}
