import type { QueryStream } from "convex-helpers/server/stream";
import { parseJson } from "../../lib/shared/json";
import { checkUnits } from "../../lib/shared/units";
import { refuse } from "./refuse";
import { nextCursor } from "./lookups";

export const INVALID_CURSOR = "Invalid cursor. Use a cursor returned by the same query";

interface PageOptions {
  readonly cursor: string | null;
  readonly numItems: number;
  /** A page with a filter may be short and still have a next one. */
  readonly maximumRowsRead?: number;
}

/**
 * A page of a list that a screen may watch. It has `numItems` rows however many come: one of `db.query(…).paginate` is
 * read anew up to where it first ended, so the newest page of a busy list would grow until it is too large to answer.
 */
export async function livePage<Row extends object>(
  rows: QueryStream<Row>,
  { cursor, ...size }: PageOptions,
): Promise<{ rows: Row[]; cursor: string | null }> {
  const page = await rows.paginate({ ...size, cursor: cursor === null ? null : keyOf(rows, cursor) });
  const next = nextCursor(page);
  return { rows: page.page, cursor: next === null ? null : cursorOf(next) };
}

/** As it may stand in an address without being escaped. */
function cursorOf(key: string): string {
  return btoa(encodeURIComponent(key)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Refuses what is of no list, and what is of this one with another filter, where it names no place or a wrong one. */
function keyOf(rows: QueryStream<object>, cursor: string): string {
  const [text, key] = decoded(cursor);
  const fixed = rows.getEqualityIndexFilter();
  const isOfList =
    key?.length === rows.getIndexFields().length &&
    fixed.every((value, index) => typeof value !== "string" || value === key[index]);
  return isOfList ? text : refuse("invalid", INVALID_CURSOR);
}

function decoded(cursor: string): [text: string, key: readonly unknown[] | null] {
  try {
    const text = decodeURIComponent(atob(cursor.replaceAll("-", "+").replaceAll("_", "/")));
    const key = parseJson(text);
    return [text, Array.isArray(key) ? key : null];
  } catch {
    return ["", null];
  }
}

const PAGE_SIZE_MAX = 100;

export function checkPageSize(limit: number): void {
  const error = checkUnits("limit", limit, { minimum: 1, maximum: PAGE_SIZE_MAX });
  if (error !== null) refuse("invalid", error.message);
}
