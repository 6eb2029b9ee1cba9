import { type QueryStream, stream } from "convex-helpers/server/stream";
import { type LinkSearch, matchesPrefix } from "../../../lib/rules/links/search";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { readBoundedPage, refuseCursor } from "../../lib/pagination";
import schema from "../../schema";
import { findCaseVariants } from "./codes";
import { findLinkByCode } from "./counters";

/**
 * Lets operators search all short links. The indexed fields exist on links from every release, so the search needs no
 * migration.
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

interface Range {
  readonly field: keyof typeof INDEXES;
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
  const fields = Object.keys(INDEXES) as Range["field"][];
  return fields.flatMap((field) => prefixes.map((prefix) => ({ field, prefix })));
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
