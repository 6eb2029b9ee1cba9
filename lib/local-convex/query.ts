/**
 * Runs a serialized query: reads its source, and applies its filters and limits in order. The read set covers only the
 * rows consumed so far, including those that a filter dropped.
 */
import { createHash } from "node:crypto";
import type { Catalog, IndexInfo, TableInfo } from "./catalog.ts";
import { smallestKeyAfter, type ReadInterval } from "./read-set.ts";
import { documentSource, indexSource, type RowSource, type Transaction } from "./transaction.ts";
import { compileFilter, type FilterExpression } from "./values/filter-expr.ts";
import type { JsonObject, JsonValue } from "./values/json.ts";
import { decodeId } from "./values/doc-id.ts";
import { encodeKeyPart, prefixRangeEnd } from "./values/order-key.ts";
import { notSupported } from "./errors.ts";
import type { StoredDocument } from "./stored-document.ts";
import type { Row } from "./storage.ts";

type Order = "asc" | "desc";

export interface IndexRangeCondition {
  type: "Eq" | "Gt" | "Gte" | "Lt" | "Lte";
  fieldPath: string;
  value: JsonValue;
}

export interface SerializedQuery {
  source:
    | { type: "FullTableScan"; tableName: string; order: Order | null }
    | { type: "IndexRange"; indexName: string; range: IndexRangeCondition[]; order: Order | null }
    | { type: "Search"; indexName: string };
  operators: ({ filter: FilterExpression } | { limit: number })[];
}

/** A range of an index or table, ready to be read. `fields` lists the fields that make up its keys. */
export interface ResolvedRange {
  source: RowSource;
  lo: string;
  hi: string | null;
  order: Order;
  fields: readonly string[];
}

/**
 * How many rows are fetched at a time. The size starts small, because most reads need only a few rows, and then
 * doubles.
 */
const PAGE_ROWS_FIRST = 16;
const PAGE_ROWS_MAX = 512;
const OPERATORS_MAX = 256;

/** Resolves a query's source to a key range. Returns null if the table does not exist yet, which means an empty result. */
export function resolveRange(
  catalog: Catalog,
  query: SerializedQuery,
  system: boolean,
): ResolvedRange | null {
  if (query.operators.length > OPERATORS_MAX)
    throw new Error(`Too many operators in a query (limit: ${OPERATORS_MAX}).`);
  const { source } = query;
  if (source.type === "Search") throw notSupported("Text search");
  const [tableName, indexName] =
    source.type === "FullTableScan"
      ? [source.tableName, "by_creation_time"]
      : splitIndexName(source.indexName);
  if (tableName.startsWith("_") !== system) {
    throw new Error(
      system
        ? `Table ${tableName} is not a system table.`
        : `System table ${tableName} is read with ctx.db.system.`,
    );
  }
  const table = catalog.find(tableName);
  const steps = source.type === "FullTableScan" ? [] : source.range;
  if (table !== null) return resolveIndexRange(table, indexName, steps, source.order ?? "asc");
  if (isBuiltIn(indexName)) return null;
  throw new Error(`Index ${tableName}.${indexName} not found.`);
}

const isBuiltIn = (indexName: string): boolean => indexName === "by_creation_time" || indexName === "by_id";

export function resolveIndexRange(
  table: TableInfo,
  indexName: string,
  steps: IndexRangeCondition[],
  order: Order,
): ResolvedRange {
  const index = visibleIndex(table, indexName);
  if (index === undefined && !isBuiltIn(indexName))
    throw new Error(`Index ${table.name}.${indexName} not found.`);
  const source = index === undefined ? documentSource(table) : indexSource(table, index);
  const fields = indexName === "by_id" ? ["_id"] : [...(index?.fields ?? []), "_creationTime", "_id"];
  const { lo, hi } =
    (index && prefixBounds(index, steps)) ?? bounds(table, `${table.name}.${indexName}`, fields, steps);
  return { source, order, fields, lo, hi };
}

/** Returns a hash that identifies a query, so that a cursor from another query can be rejected. */
export function queryFingerprint(query: SerializedQuery, range: ResolvedRange | null): string {
  return createHash("sha256")
    .update(JSON.stringify([query, range?.fields ?? null]))
    .digest("base64url")
    .slice(0, 16);
}

/** Reads a range's rows one at a time, and records the consumed part in the read set. */
export class RangeStream {
  private buffer: Row[] = [];
  private position = 0;
  private next: string | null;
  private exhausted = false;
  private pageRows: number;
  private readonly interval: ReadInterval;
  private readonly tx: Transaction;
  private readonly range: ResolvedRange;

  constructor(
    tx: Transaction,
    range: ResolvedRange,
    /** The maximum number of rows that the caller will read, or null if unknown. */
    rowsMax: number | null,
  ) {
    this.tx = tx;
    this.range = range;
    this.pageRows = Math.min(rowsMax ?? PAGE_ROWS_FIRST, PAGE_ROWS_MAX);
    this.next = range.order === "asc" ? range.lo : range.hi;
    tx.limits.countRange();
    const start = range.order === "asc" ? range.lo : (range.hi ?? END);
    this.interval = tx.reads.add(range.source.space, start, start);
  }

  /** The next row, or null at the end of the range. */
  pull(): Row | null {
    while (this.position >= this.buffer.length) {
      if (this.exhausted) {
        this.consumeTo(null);
        return null;
      }
      this.fetch();
    }
    const row = this.buffer[this.position++]!;
    this.consumeTo(row[0]);
    this.tx.limits.countRead(row[1].bytes);
    return row;
  }

  private fetch(): void {
    const { source, lo, hi, order } = this.range;
    const page =
      order === "asc"
        ? this.tx.page(source, this.next ?? lo, hi, order, this.pageRows)
        : this.tx.page(source, lo, this.next, order, this.pageRows);
    this.buffer = page.rows;
    this.position = 0;
    this.next = page.next;
    this.exhausted = page.next === null;
    this.pageRows = Math.min(this.pageRows * 2, PAGE_ROWS_MAX);
  }

  private consumeTo(key: string | null): void {
    if (this.range.order === "asc") this.interval.hi = key === null ? this.range.hi : smallestKeyAfter(key);
    else {
      this.interval.lo = key ?? this.range.lo;
      this.interval.hi = this.range.hi;
    }
  }
}

/** A running query, which applies the filters and limits to a `RangeStream`. */
export class QueryRun {
  hasStarted = false;
  private readonly stream: RangeStream | null;
  private readonly steps: ((document: JsonObject) => "keep" | "drop" | "stop")[];
  private readonly needsDocument: boolean;
  private finished = false;

  constructor(tx: Transaction, range: ResolvedRange | null, operators: SerializedQuery["operators"]) {
    const first = operators[0];
    const rowsMax = first !== undefined && "limit" in first ? first.limit : null;
    this.steps = operators.map(compileOperator);
    this.needsDocument = operators.some((operator) => "filter" in operator);
    this.finished = operators.some((operator) => "limit" in operator && operator.limit === 0);
    this.stream = range === null || this.finished ? null : new RangeStream(tx, range, rowsMax);
  }

  /** The next document, or null when the query is done. */
  next(): StoredDocument | null {
    this.hasStarted = true;
    return this.nextRow()?.[1] ?? null;
  }

  private nextRow(): Row | null {
    for (let read = this.advance(); read !== null; read = this.advance()) if (read.kept) return read.row;
    return null;
  }

  /**
   * Reads one row, or returns null at the end. A row that a filter drops is returned with `kept: false`, and still
   * counts as read.
   */
  advance(): { row: Row; kept: boolean } | null {
    const row = this.finished ? null : (this.stream?.pull() ?? null);
    if (row === null) {
      this.finished = true;
      return null;
    }
    return { row, kept: this.keeps(row) };
  }

  private keeps(row: Row): boolean {
    const document = this.needsDocument ? row[1].value : NO_DOCUMENT;
    for (const step of this.steps) {
      const verdict = step(document);
      if (verdict === "drop") return false;
      if (verdict === "stop") this.finished = true;
    }
    return true;
  }
}

const NO_DOCUMENT: JsonObject = {};
/** A key greater than every real key. An unbounded descending read starts here. */
const END = "\xff".repeat(17);
/** Type tags, which are the first byte of a key part: the tag of numbers, and the first tag that sorts after strings. */
const FLOAT64_TAG = "\x0d";
const STRING_TAG_END = "\x11";
const CREATION_TIME_BYTES = 8;

function compileOperator(
  operator: { filter: FilterExpression } | { limit: number },
): (document: JsonObject) => "keep" | "drop" | "stop" {
  if ("filter" in operator) {
    const matches = compileFilter(operator.filter);
    return (document) => (matches(document) ? "keep" : "drop");
  }
  let left = operator.limit;
  return () => (--left === 0 ? "stop" : "keep");
}

function splitIndexName(indexName: string): [table: string, index: string] {
  const dot = indexName.indexOf(".");
  return [indexName.slice(0, dot), indexName.slice(dot + 1)];
}

function visibleIndex(table: TableInfo, name: string): IndexInfo | undefined {
  return name.startsWith("_") ? undefined : table.indexes.find((index) => index.name === name);
}

/**
 * Returns the key bounds for the common case: equalities on the first fields of an index, in order. Returns null for
 * any other range.
 */
function prefixBounds(
  { fields }: IndexInfo,
  steps: IndexRangeCondition[],
): { lo: string; hi: string | null } | null {
  let prefix = "";
  for (const [position, { type, fieldPath, value }] of steps.entries()) {
    if (type !== "Eq" || fieldPath !== fields[position]) return null;
    prefix += encodeKeyPart(decodeRangeValue(value));
  }
  return { lo: prefix, hi: prefixRangeEnd(prefix) };
}

/**
 * Converts range steps to key bounds. The equalities must cover a prefix of the index's fields, and only the next field
 * may have bounds.
 */
function bounds(
  table: TableInfo,
  name: string,
  fields: readonly string[],
  steps: IndexRangeCondition[],
): { lo: string; hi: string | null } {
  const equal = new Map<string, IndexRangeCondition>();
  let lower: IndexRangeCondition | null = null;
  let upper: IndexRangeCondition | null = null;
  for (const step of steps) {
    if (!fields.includes(step.fieldPath)) {
      throw new Error(
        `The index range included a comparison with ${step.fieldPath}, but ${name} with fields ` +
          `${JSON.stringify(fields)} doesn't index this field.`,
      );
    }
    if (step.type === "Eq") equal.set(step.fieldPath, step);
    else if (step.type === "Gt" || step.type === "Gte") {
      if (lower !== null)
        throw new Error(`Already defined lower bound in index range. Can't add ${step.fieldPath}.`);
      lower = step;
    } else {
      if (upper !== null)
        throw new Error(`Already defined upper bound in index range. Can't add ${step.fieldPath}.`);
      upper = step;
    }
  }
  let prefix = "";
  for (const [position, field] of fields.slice(0, equal.size).entries()) {
    const step = equal.get(field);
    if (step === undefined) throw outOfOrder(name);
    const { from, to } = keySpanOf(table, fields, position, prefix, decodeRangeValue(step.value));
    if (from === to) return { lo: from, hi: from };
    prefix = from;
  }
  const bounded = fields[equal.size];
  for (const step of [lower, upper]) if (step !== null && step.fieldPath !== bounded) throw outOfOrder(name);
  const placed = (step: IndexRangeCondition): KeySpan =>
    keySpanOf(table, fields, equal.size, prefix, decodeRangeValue(step.value));
  return {
    lo: lower === null ? prefix : lower.type === "Gte" ? placed(lower).from : placed(lower).to,
    hi: upper === null ? prefixRangeEnd(prefix) : upper.type === "Lt" ? placed(upper).from : placed(upper).to,
  };
}

/**
 * The range of keys that have a given value in one field: from <= key < to. If no key can have the value, `from` equals
 * `to`, and marks where the value would sort.
 */
interface KeySpan {
  from: string;
  to: string;
}

/**
 * Returns the range of keys that start with `prefix` and have `value` in the next field. The fields `_creationTime` and
 * `_id` need special handling, because a key stores both as one internal id at its end. The creation time is the first
 * half of that id and has no type tag, so a value of another type sorts before or after all creation times.
 */
function keySpanOf(
  table: TableInfo,
  fields: readonly string[],
  position: number,
  prefix: string,
  value: JsonValue | undefined,
): KeySpan {
  const part = encodeKeyPart(value);
  const before: KeySpan = { from: prefix, to: prefix };
  const end = prefixRangeEnd(prefix) ?? END;
  const behind: KeySpan = { from: end, to: end };
  const at = (key: string): KeySpan => ({ from: key, to: prefixRangeEnd(key) ?? END });
  switch (fields[position]) {
    case "_creationTime":
      if (part.startsWith(FLOAT64_TAG)) return at(prefix + part.slice(1));
      return part < FLOAT64_TAG ? before : behind;
    case "_id": {
      const id = typeof value === "string" ? decodeId(value) : null;
      if (id === null) return part < STRING_TAG_END ? before : behind;
      if (id.tableNumber !== table.number) return id.tableNumber < table.number ? before : behind;
      const afterTime = fields[position - 1] === "_creationTime";
      const key = (afterTime ? prefix.slice(0, -CREATION_TIME_BYTES) : prefix) + id.internal;
      if (key.startsWith(prefix)) return at(key);
      return key < prefix ? before : behind;
    }
    default:
      return at(prefix + part);
  }
}

function outOfOrder(name: string): Error {
  return new Error(`Tried to query index ${name} but the query didn't use the index fields in order.`);
}

/** Decodes a range value, in which `{"$undefined": null}` stands for a missing field. */
function decodeRangeValue(value: JsonValue): JsonValue | undefined {
  return value !== null && typeof value === "object" && "$undefined" in value ? undefined : value;
}
