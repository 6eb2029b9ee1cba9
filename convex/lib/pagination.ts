import type { QueryStream } from "convex-helpers/server/stream";
import { parseJson } from "../../lib/shared/json";
import { checkUnits } from "../../lib/shared/units";
import { refuse } from "./refuse";
import { nextCursor } from "./lookups";

export function refuseCursor(): never {
  return refuse("invalid", "Invalid cursor. Use a cursor returned by the same query", "cursor");
}

interface PageOptions {
  readonly cursor: string | null;
  readonly numItems: number;
  /** Limits the rows that a filtered query scans, so a page can be short and still have a next page. */
  readonly maximumRowsRead?: number;
}

/**
 * Returns a page that is safe for a screen to subscribe to, because it never exceeds `numItems` rows. A subscribed
 * `db.query(…).paginate` keeps its original end cursor instead, so the newest page of a busy list would grow until the
 * query fails.
 */
export async function readBoundedPage<Row extends object>(
  rows: QueryStream<Row>,
  { cursor, ...size }: PageOptions,
): Promise<{ rows: Row[]; cursor: string | null }> {
  const page = await rows.paginate({ ...size, cursor: cursor === null ? null : decodeCursor(rows, cursor) });
  const next = nextCursor(page);
  return { rows: page.page, cursor: next === null ? null : encodeCursor(next) };
}

/** Encodes an index key as a URL-safe cursor. */
function encodeCursor(key: string): string {
  return btoa(encodeURIComponent(key)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/**
 * Decodes a cursor to an index key. Throws `invalid` if the cursor is malformed, or came from a query with a different
 * filter, where it would point to the wrong position.
 */
function decodeCursor(rows: QueryStream<object>, cursor: string): string {
  const [text, key] = parseCursor(cursor);
  const fixed = rows.getEqualityIndexFilter();
  const matchesQuery =
    key?.length === rows.getIndexFields().length &&
    fixed.every((value, index) => typeof value !== "string" || value === key[index]);
  return matchesQuery ? text : refuseCursor();
}

function parseCursor(cursor: string): [text: string, key: readonly unknown[] | null] {
  try {
    const text = decodeURIComponent(atob(cursor.replaceAll("-", "+").replaceAll("_", "/")));
    const key = parseJson(text);
    return [text, Array.isArray(key) && key.every(isKeyValue) ? key : null];
  } catch {
    return ["", null];
  }
}

/** Whether a list's index can hold this value. The database would fail on a malformed object or half a surrogate pair. */
function isKeyValue(value: unknown): boolean {
  return typeof value === "string"
    ? !/\p{Surrogate}/u.test(value)
    : typeof value !== "object" || value === null;
}

const PAGE_SIZE_MAX = 100;

export function checkPageSize(limit: number): void {
  const error = checkUnits("limit", limit, { minimum: 1, maximum: PAGE_SIZE_MAX });
  if (error !== null) refuse("invalid", error.message);
}
