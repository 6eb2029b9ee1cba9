/**
 * Implements the syscalls behind `ctx.db`: reading and writing documents, queries and pagination within one
 * transaction.
 */
import type { Invocation, PaginationJournal } from "./invocation.ts";
import type { TableInfo } from "./catalog.ts";
import { readPage, type Page, type PageRequest } from "./paginate.ts";
import { QueryRun, resolveRange, type SerializedQuery } from "./query.ts";
import type { Runtime } from "./runtime.ts";
import type { Transaction } from "./transaction.ts";
import { decodeId, decodeIdOrError } from "./values/doc-id.ts";
import { encodeInt64, type JsonObject, type JsonValue } from "./values/json.ts";

/** Handles the synchronous database syscalls. */
export function handleSyncDatabaseSyscall(
  runtime: Runtime,
  invocation: Invocation,
  op: string,
  args: JsonObject,
): string {
  switch (op) {
    case "1.0/queryStream": {
      const queryId = invocation.nextQueryId++;
      invocation.queries.set(queryId, startQuery(runtime, transaction(invocation), args));
      return `{"queryId":${queryId}}`;
    }
    case "1.0/queryCleanup":
      return String(invocation.queries.delete(args["queryId"] as number));
    case "1.0/getSnapshotTs": {
      const tx = transaction(invocation);
      // Convex caches a query that reads the timestamp like one that reads the clock.
      tx.hasReadClock = true;
      return JSON.stringify(encodeInt64(tx.snapshotTs));
    }
    case "1.0/db/normalizeId": {
      const decoded = decodeId(args["idString"] as string);
      const table = decoded === null ? null : runtime.catalog.findByNumber(decoded.tableNumber);
      return JSON.stringify({ id: table?.name === args["table"] ? args["idString"] : null });
    }
    default:
      throw new Error(`Unknown operation ${op}`);
  }
}

/**
 * Handles the database syscalls that the Convex library treats as asynchronous. All of them complete synchronously
 * here.
 */
export function handleAsyncDatabaseSyscall(
  runtime: Runtime,
  invocation: Invocation,
  op: string,
  args: JsonObject,
): string {
  const tx = transaction(invocation);
  switch (op) {
    case "1.0/get": {
      const place = locate(runtime, args, "db.get");
      return place === null ? "null" : (tx.get(place.table, place.internalId)?.json ?? "null");
    }
    case "1.0/queryStreamNext": {
      const value = invocation.queries.get(args["queryId"] as number)?.next()?.json ?? null;
      return value === null ? '{"value":null,"done":true}' : `{"value":${value},"done":false}`;
    }
    case "1.0/queryPage": {
      const { page, ...rest } = nextPage(invocation, args as unknown as PageRequest);
      return `{"page":[${page.map(({ json }) => json).join(",")}],${JSON.stringify(rest).slice(1)}`;
    }
    case "1.0/count": {
      const table = runtime.catalog.find(args["table"] as string);
      return String(table === null ? 0 : countRows(tx, runtime, table));
    }
    default:
  }
  if (invocation.kind !== "mutation") throw new Error(`Can't write in a query (${op}).`);
  switch (op) {
    case "1.0/insert": {
      const table = writableTable(runtime, args["table"] as string);
      return JSON.stringify({ _id: tx.insert(table, insertable(args["value"] as JsonObject)) });
    }
    case "1.0/shallowMerge":
      return change(runtime, tx, args, "db.patch", (before) => merge(before, args["value"] as JsonObject));
    case "1.0/replace":
      return change(runtime, tx, args, "db.replace", (before) => {
        const value = args["value"] as JsonObject;
        keepSystemFields(before, value);
        return { ...value, _creationTime: before["_creationTime"]!, _id: before["_id"]! };
      });
    case "1.0/remove":
      return change(runtime, tx, args, "db.delete", () => null);
    default:
      throw new Error(`Unknown async operation ${op}`);
  }
}

function startQuery(runtime: Runtime, tx: Transaction, args: JsonObject): QueryRun {
  const query = args["query"] as unknown as SerializedQuery;
  return new QueryRun(tx, resolveRange(runtime.catalog, query, sourceIsSystem(query)), query.operators);
}

function transaction(invocation: Invocation): Transaction {
  if (invocation.tx === null)
    throw new Error("The database cannot be used in an action; run a query or a mutation.");
  return invocation.tx;
}

/**
 * Whether a query came from `db.system`. The Convex library sends no flag for queries, so this is inferred from the
 * table name.
 */
function sourceIsSystem(query: SerializedQuery): boolean {
  const { source } = query;
  return (source.type === "FullTableScan" ? source.tableName : source.indexName).startsWith("_");
}

export function nextPage(invocation: Invocation, request: PageRequest): Page {
  if (invocation.paginated) {
    throw new Error(
      "This query or mutation function ran multiple paginated queries. " +
        "Convex only supports a single paginated query in each function.",
    );
  }
  invocation.paginated = true;
  const range = resolveRange(invocation.runtime.catalog, request.query, sourceIsSystem(request.query));
  const page = readPage(transaction(invocation), range, withJournal(request, invocation.journal));
  // Record where the page ended, so that a rerun of the subscription ends there too. That is unnecessary if the caller
  // passed an end cursor.
  if (invocation.journal !== null && request.endCursor == null)
    invocation.journal.nextEndCursor = page.continueCursor;
  return page;
}

/**
 * Makes a rerun of a subscribed page end where its first run ended. Otherwise, adjacent pages could overlap or leave a
 * gap.
 */
function withJournal(request: PageRequest, journal: PaginationJournal | null): PageRequest {
  if (request.endCursor != null || journal === null || journal.endCursor === null) return request;
  return { ...request, endCursor: journal.endCursor };
}

interface DocumentLocation {
  table: TableInfo;
  internalId: string;
}

/**
 * Resolves a document id to its table and internal id, or null if the table does not exist. Throws if the id is
 * malformed or belongs to the wrong table.
 */
function locate(runtime: Runtime, args: JsonObject, what: string): DocumentLocation | null {
  const id = args["id"] as string;
  const decoded = decodeIdOrError(id);
  if (!decoded.ok) throw new Error(`Invalid argument \`id\` for \`${what}\`: ${decoded.message}`);
  const table = runtime.catalog.findByNumber(decoded.tableNumber);
  const expected = args["table"] as string | undefined;
  if (expected !== undefined && table !== null && table.name !== expected) {
    throw new Error(
      `Invalid argument \`id\` for \`${what}\`: expected to be an Id<"${expected}">, got Id<"${table.name}"> instead.`,
    );
  }
  if (table === null) return null;
  const wantsSystem = args["isSystem"] === true;
  if (table.isSystem !== wantsSystem) {
    throw new Error(
      table.isSystem
        ? `Cannot access system table ${table.name} with ${what}; use db.system.`
        : `Table ${table.name} is not a system table.`,
    );
  }
  return { table, internalId: decoded.internal };
}

function change(
  runtime: Runtime,
  tx: Transaction,
  args: JsonObject,
  what: string,
  next: (before: JsonObject) => JsonObject | null,
): string {
  const place = locate(runtime, args, what);
  const before = place === null ? null : tx.get(place.table, place.internalId);
  if (place === null || before === null) {
    const verb = what === "db.delete" ? "Delete" : "Update";
    throw new Error(`${verb} on nonexistent document ID ${args["id"] as string}`);
  }
  tx.update(place.table, place.internalId, before, next(before.value));
  return WRITE_RESULT;
}

/**
 * The result of a write syscall. The Convex library parses the result and discards it, so returning null saves work on
 * both sides.
 */
const WRITE_RESULT = "null";

function merge(before: JsonObject, patch: JsonObject): JsonObject {
  keepSystemFields(before, patch);
  const after: JsonObject = { ...before };
  for (const [field, value] of Object.entries(patch)) {
    if (isUndefined(value)) delete after[field];
    else after[field] = value;
  }
  return after;
}

function isUndefined(value: JsonValue): boolean {
  return value !== null && typeof value === "object" && "$undefined" in value;
}

function keepSystemFields(before: JsonObject, value: JsonObject): void {
  for (const field of ["_id", "_creationTime"]) {
    if (field in value && value[field] !== before[field]) {
      throw new Error(`Field '${field}' of a document cannot be changed.`);
    }
  }
}

function insertable(value: JsonObject): JsonObject {
  for (const field of ["_id", "_creationTime"]) {
    if (field in value)
      throw new Error(`Provided document has field '${field}', which is set by the database.`);
  }
  return value;
}

function writableTable(runtime: Runtime, name: string): TableInfo {
  if (name.startsWith("_")) throw new Error(`System table ${name} cannot be written.`);
  const isKnown = runtime.catalog.find(name) !== null;
  const table = runtime.catalog.findOrCreate(name);
  // If the table is new, rerun all subscriptions. A query of a table that did not exist recorded no read, so this
  // commit would not invalidate that query.
  if (!isKnown) for (const listener of runtime.listeners) listener.reloaded();
  return table;
}

function countRows(tx: Transaction, runtime: Runtime, table: TableInfo): number {
  const run = new QueryRun(
    tx,
    resolveRange(
      runtime.catalog,
      { source: { type: "FullTableScan", tableName: table.name, order: "asc" }, operators: [] },
      false,
    ),
    [],
  );
  let rows = 0;
  while (run.next() !== null) rows++;
  return rows;
}
