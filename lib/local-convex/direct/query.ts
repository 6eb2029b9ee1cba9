/**
 * Queries for the fast `ctx.db` in this folder. They build the same query description as the Convex library, and run it
 * without serializing it. For anything unsupported, such as a filter, iteration or an invalid call, they replay their
 * steps on a Convex library query.
 */
import type { TableInfo } from "../catalog.ts";
import { nextPage } from "../database-syscalls.ts";
import type { PageRequest } from "../paginate.ts";
import { QueryRun, resolveIndexRange, type IndexRangeCondition, type SerializedQuery } from "../query.ts";
import type { JsonObject, JsonValue } from "../values/json.ts";
import type { DirectReader } from "./database.ts";
import type { LibraryQuery } from "./library.ts";

type Order = "asc" | "desc";

/** The values that JSON lacks and ranges often use, with their encodings. */
const ENCODED = new Map<unknown, JsonValue>([
  [undefined, { $undefined: null }],
  [Infinity, { $float: "AAAAAAAA8H8=" }],
  [-Infinity, { $float: "AAAAAAAA8P8=" }],
]);
const DECODED = new Map([...ENCODED].map(([value, encoded]) => [encoded, value]));
const NO_STEPS: IndexRangeCondition[] = [];

/** Records the steps of an index range. Like the Convex library's builder, each instance can be used only once. */
class RangeBuilder {
  isUsed = false;
  readonly steps: IndexRangeCondition[];
  /** False once a step has been added that the Convex library must encode or reject. */
  readonly isUsual: boolean;

  constructor(steps: IndexRangeCondition[], isUsual: boolean) {
    this.steps = steps;
    this.isUsual = isUsual;
  }

  eq(field: unknown, value: unknown): RangeBuilder {
    return this.add("Eq", field, value);
  }

  gt(field: unknown, value: unknown): RangeBuilder {
    return this.add("Gt", field, value);
  }

  gte(field: unknown, value: unknown): RangeBuilder {
    return this.add("Gte", field, value);
  }

  lt(field: unknown, value: unknown): RangeBuilder {
    return this.add("Lt", field, value);
  }

  lte(field: unknown, value: unknown): RangeBuilder {
    return this.add("Lte", field, value);
  }

  private add(type: IndexRangeCondition["type"], fieldPath: unknown, value: unknown): RangeBuilder {
    const next = new RangeBuilder(
      this.steps,
      this.isUsual && typeof fieldPath === "string" && (needsNoEncoding(value) || ENCODED.has(value)),
    );
    this.steps.push({
      type,
      fieldPath: fieldPath as string,
      value: ENCODED.get(value) ?? (value as JsonValue),
    });
    next.isUsed = this.isUsed;
    this.isUsed = true;
    return next;
  }
}

/** Returns an index range callback that replays the recorded steps on the Convex library's builder. */
function replay(steps: readonly IndexRangeCondition[]): (builder: LibraryQuery) => LibraryQuery {
  return (builder) =>
    steps.reduce(
      (q, { type, fieldPath, value }) =>
        q[type.toLowerCase()]!(fieldPath, DECODED.has(value) ? DECODED.get(value) : value) as LibraryQuery,
      builder,
    );
}

function needsNoEncoding(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  return typeof value === "string" || typeof value === "boolean" || value === null;
}

export class DirectQuery {
  /**
   * Mirrors the Convex library's query states. A query is `closed` once another operator is chained onto it, and
   * `consumed` once its results are read.
   */
  private state: "open" | "closed" | "consumed" = "open";
  private libraryQuery: LibraryQuery | null = null;
  protected readonly db: DirectReader;
  protected readonly table: TableInfo;
  private readonly indexName: string | null;
  private readonly steps: IndexRangeCondition[];
  private readonly direction: Order | null;

  constructor(
    db: DirectReader,
    table: TableInfo,
    indexName: string | null = null,
    steps: IndexRangeCondition[] = NO_STEPS,
    direction: Order | null = null,
  ) {
    this.db = db;
    this.table = table;
    this.indexName = indexName;
    this.steps = steps;
    this.direction = direction;
  }

  order(direction: unknown): unknown {
    if (!this.isOpen || this.direction !== null || (direction !== "asc" && direction !== "desc"))
      return this.toLibrary()["order"]!(direction);
    this.end("closed");
    return new DirectQuery(this.db, this.table, this.indexName, this.steps, direction);
  }

  collect(): unknown {
    return this.read(null, (rows) => rows) ?? this.toLibrary()["collect"]!();
  }

  take(count: unknown): unknown {
    const isUsual = Number.isSafeInteger(count) && (count as number) >= 0;
    return (isUsual ? this.read(count as number, (rows) => rows) : null) ?? this.toLibrary()["take"]!(count);
  }

  first(): unknown {
    return this.read(1, (rows) => rows[0] ?? null) ?? this.toLibrary()["first"]!();
  }

  unique(): unknown {
    return this.read(2, (rows) => only(rows, this.table)) ?? this.toLibrary()["unique"]!();
  }

  paginate(options: unknown): unknown {
    const request = this.isOpen ? pageRequest(this.serialize(), options) : null;
    const served =
      request &&
      this.db.serve(() => {
        this.end("closed");
        const { page, ...rest } = nextPage(this.db.invocation, request);
        return { page: page.map((document) => this.db.copyOf(this.table, document)), ...rest };
      });
    return served ?? this.toLibrary()["paginate"]!(options);
  }

  filter(predicate: unknown): unknown {
    return this.toLibrary()["filter"]!(predicate);
  }

  limit(count: unknown): unknown {
    return this.toLibrary()["limit"]!(count);
  }

  next(): unknown {
    return this.toLibrary()["next"]!();
  }

  return(): unknown {
    return this.toLibrary()["return"]!();
  }

  [Symbol.asyncIterator](): AsyncIterator<unknown> {
    return this.toLibrary()[Symbol.asyncIterator]();
  }

  /** Returns an equivalent Convex library query in the same state. All later calls are forwarded to that query. */
  toLibrary(): LibraryQuery {
    if (this.libraryQuery !== null) return this.libraryQuery;
    const table = this.db.libraryDb.query(this.table.name);
    const source = (
      this.indexName === null
        ? table["fullTableScan"]!()
        : table["withIndex"]!(this.indexName, replay(this.steps))
    ) as LibraryQuery;
    const query = this.direction === null ? source : (source["order"]!(this.direction) as LibraryQuery);
    if (this.state === "closed") query["limit"]!(0);
    if (this.state === "consumed") void query["return"]!();
    return (this.libraryQuery = query);
  }

  protected end(state: "closed" | "consumed"): void {
    this.state = state;
  }

  private get isOpen(): boolean {
    return this.state === "open" && this.libraryQuery === null;
  }

  private read(limit: number | null, pick: (rows: JsonObject[]) => unknown): Promise<unknown> | null {
    if (!this.isOpen) return null;
    const { db, table } = this;
    return db.serve(() => {
      if (limit !== null) this.end("closed");
      const range = resolveIndexRange(
        table,
        this.indexName ?? "by_creation_time",
        this.steps,
        this.direction ?? "asc",
      );
      const run = new QueryRun(db.tx, range, limit === null ? [] : [{ limit }]);
      const rows: JsonObject[] = [];
      for (let row = run.next(); row !== null; row = run.next()) rows.push(db.copyOf(table, row));
      if (limit === null) this.end("consumed");
      return pick(rows);
    });
  }

  /**
   * Builds the query's description. Cursors contain a hash of its JSON, so the fields must be in the same order as the
   * library's.
   */
  private serialize(): SerializedQuery {
    const { table, indexName, steps: range, direction: order } = this;
    return {
      source:
        indexName === null
          ? { type: "FullTableScan", tableName: table.name, order }
          : { type: "IndexRange", indexName: `${table.name}.${indexName}`, range, order },
      operators: [],
    };
  }
}

/** The object that `db.query` returns. Unlike a query, it can be reused. */
export class DirectQueryInitializer extends DirectQuery {
  withIndex(name: unknown, range?: unknown): unknown {
    const viaLibrary = (steps: unknown): unknown => this.toLibrary()["withIndex"]!(name, steps);
    if (typeof name !== "string" || (range !== undefined && typeof range !== "function"))
      return viaLibrary(range);
    const start = new RangeBuilder([], true);
    const end: unknown = range === undefined ? start : range(start);
    if (!(end instanceof RangeBuilder)) return viaLibrary(() => end);
    if (end.isUsed) return viaLibrary((builder: LibraryQuery) => (builder["export"]!(), builder));
    return end.isUsual
      ? new DirectQuery(this.db, this.table, name, end.steps)
      : viaLibrary(replay(end.steps));
  }

  fullTableScan(): DirectQuery {
    return new DirectQuery(this.db, this.table);
  }

  withSearchIndex(name: unknown, filter: unknown): unknown {
    return this.toLibrary()["withSearchIndex"]!(name, filter);
  }

  count(): unknown {
    return this.toLibrary()["count"]!();
  }

  override toLibrary(): LibraryQuery {
    return this.db.libraryDb.query(this.table.name);
  }

  protected override end(): void {}
}

function only(rows: readonly JsonObject[], { name }: TableInfo): JsonObject | null {
  if (rows.length <= 1) return rows[0] ?? null;
  const ids = rows.map(({ _id }) => _id as string).join(", ");
  throw new Error(`unique() query returned more than one result from table ${name}:\n [${ids}, ...]`);
}

const isCursor = (value: unknown): value is string | null => value === null || typeof value === "string";
const isCount = (value: unknown): value is number => Number.isFinite(value) && (value as number) >= 0;
const isLimit = (value: unknown): value is number | null => value === null || isCount(value);

/**
 * Builds a page request. Returns null if the Convex library would reject the options, or if JSON serialization would
 * change them.
 */
function pageRequest(query: SerializedQuery, options: unknown): PageRequest | null {
  if (typeof options !== "object" || options === null) return null;
  const {
    numItems,
    cursor,
    endCursor = null,
    maximumRowsRead = null,
    maximumBytesRead = null,
  } = options as Record<string, unknown>;
  if (!isCount(numItems) || !isCursor(cursor) || !isCursor(endCursor)) return null;
  if (!isLimit(maximumRowsRead) || !isLimit(maximumBytesRead)) return null;
  return { query, cursor, endCursor, pageSize: numItems, maximumRowsRead, maximumBytesRead };
}
