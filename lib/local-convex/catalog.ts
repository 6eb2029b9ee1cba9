/**
 * Tracks the tables and indexes, and their numbers. A number is assigned once and stored in the database file. The
 * loaded schema decides which indexes are kept and how documents are validated.
 */
import { indexKey } from "./stored-document.ts";
import type { TableCodec } from "./values/compile-copy.ts";
import type { JsonObject } from "./values/json.ts";
import { encodeId } from "./values/doc-id.ts";
import { isWiderValidator } from "./values/widening.ts";
import type { Row, Storage } from "./storage.ts";

export interface IndexInfo {
  readonly id: number;
  readonly name: string;
  readonly fields: readonly string[];
}

export type DocumentCheck = (document: JsonObject) => string | null;

export interface TableInfo {
  readonly number: number;
  readonly name: string;
  /** System table names start with an underscore. Functions can read these tables only through `db.system`. */
  readonly isSystem: boolean;
  indexes: IndexInfo[];
  /**
   * A function that returns why a document violates the schema, or null if the document is valid. If there is no
   * function, all documents are accepted.
   */
  checkDocument: DocumentCheck | null;
  /** Returns the table's validator as compiled code, and compiles it on first use. Null if documents are not checked. */
  codec: (() => TableCodec) | null;
  /** The validator that the stored documents were last checked against, as JSON text. */
  rules: string | null;
}

/** A table as the schema defines it: the part of `schema.export()` that the catalog needs. */
export interface TableSpec {
  name: string;
  indexes: { name: string; fields: string[] }[];
  checkDocument: DocumentCheck | null;
  codec?: TableInfo["codec"];
  /** The validator as JSON text. When it changes, the stored documents are validated again. */
  rules: string | null;
}

interface Stored {
  nextTableNumber: number;
  nextIndexId: number;
  tables: { number: number; name: string; indexes: IndexInfo[]; rules: string | null }[];
  /** The ids of indexes that were dropped or are not fully built. Their keys are deleted before any new index is built. */
  abandoned?: number[];
}

/**
 * A stored table that does not match the schema. Either it has an invalid document, or it has documents but is missing
 * from the schema.
 */
export interface SchemaMismatchedTable {
  readonly table: string;
  readonly reason: string;
}

/** The changes that a new schema makes to one table. */
interface TablePlan {
  table: TableInfo;
  spec: TableSpec;
  kept: IndexInfo[];
  added: IndexInfo[];
  dropped: IndexInfo[];
}

const META_NAME = "catalog";
/** User table numbers start here, as on Convex, so that ids have the usual 32 characters. */
const FIRST_USER_TABLE = 10_001;
const FIRST_SYSTEM_TABLE = 1;
/** How many documents are read and indexed per batch while an index is built. */
const BACKFILL_BATCH = 2_000;

/** The tables that the engine itself writes. Of these, functions can see only `_scheduled_functions`. */
export const SYSTEM_TABLES: TableSpec[] = [
  {
    name: "_scheduled_functions",
    indexes: [
      { name: "_by_due", fields: ["state.kind", "scheduledTime"] },
      { name: "_by_completed", fields: ["completedTime"] },
    ],
    checkDocument: null,
    rules: null,
  },
  { name: "_storage", indexes: [], checkDocument: null, rules: null },
  {
    name: "_cron_state",
    indexes: [{ name: "_by_name", fields: ["name"] }],
    checkDocument: null,
    rules: null,
  },
  {
    name: "_mutation_records",
    indexes: [{ name: "_by_request", fields: ["sessionId", "requestId", "part"] }],
    checkDocument: null,
    rules: null,
  },
];

export class Catalog {
  private readonly byName = new Map<string, TableInfo>();
  private readonly byNumber = new Map<number, TableInfo>();
  private stored: Stored;
  private acceptsNewTables = true;
  private readonly storage: Storage;

  constructor(storage: Storage) {
    this.storage = storage;
    const text = storage.getMeta(META_NAME);
    this.stored =
      text === null
        ? { nextTableNumber: FIRST_USER_TABLE, nextIndexId: 1, tables: [] }
        : (JSON.parse(text) as Stored);
    for (const table of this.stored.tables)
      this.register(table.number, table.name, table.indexes, table.rules);
  }

  /**
   * Migrates the tables and indexes to match `specs` and the system tables. It validates the stored documents of tables
   * whose validator changed, and backfills new indexes. It then activates the new validators and indexes in one commit,
   * so a rejected schema or a crash partway leaves the old schema in effect. Must be called outside a transaction.
   * @param strict rejects writes to tables that are not in `specs`
   * @param tablesToEmpty a callback for data from a newer release. Given a table that this schema cannot read, it
   * returns the tables to empty, or throws
   */
  apply(
    specs: readonly TableSpec[],
    strict: boolean,
    tablesToEmpty?: (unreadable: SchemaMismatchedTable) => string[],
  ): void {
    const plans = SYSTEM_TABLES.map((spec, position) => this.plan(spec, FIRST_SYSTEM_TABLE + position));
    for (const spec of specs) plans.push(this.plan(spec, null));
    const named = new Set(plans.map((plan) => plan.table));
    for (const table of this.byName.values()) {
      if (!named.has(table)) plans.push(this.plan(specForUnlistedTable(table.name, strict), null));
    }
    const emptied = new Set<string>();
    for (const plan of plans) {
      const { table } = plan;
      if (tablesToEmpty === undefined) this.checkStored(plan);
      else if (!emptied.has(table.name)) {
        const reason = named.has(table) ? this.findInvalidDocument(plan)?.failure : this.unknownData(table);
        if (reason !== undefined)
          for (const name of tablesToEmpty({ table: table.name, reason })) emptied.add(name);
      }
    }
    this.clearAbandoned();
    if (emptied.size > 0) this.inBatch(() => emptied.forEach((name) => this.empty(name)));
    // Save the new indexes' numbers before writing any key, so that a number is never reused. Until the backfill ends
    // they are listed as abandoned, so a crash leaves no partial index.
    this.stored.abandoned = plans.flatMap((plan) => plan.added.map((index) => index.id));
    this.inBatch(() => this.save());
    for (const plan of plans) this.backfill(plan);
    this.stored.abandoned = plans.flatMap((plan) => plan.dropped.map((index) => index.id));
    for (const { table, spec, kept, added } of plans) {
      table.rules = spec.rules;
      table.indexes = [...kept, ...added];
      table.checkDocument = spec.checkDocument;
      table.codec = spec.codec ?? null;
    }
    this.acceptsNewTables = !strict;
    this.inBatch(() => this.save());
    this.clearAbandoned();
  }

  /** Returns the table with this name, or null if no schema or write has created it. */
  find(name: string): TableInfo | null {
    return this.byName.get(name) ?? null;
  }

  findByNumber(tableNumber: number): TableInfo | null {
    return this.byNumber.get(tableNumber) ?? null;
  }

  /**
   * Returns the table for a write, creating it unless the schema forbids new tables. Works inside or outside a storage
   * transaction.
   */
  findOrCreate(name: string): TableInfo {
    const known = this.byName.get(name);
    if (known !== undefined) return known;
    if (!this.acceptsNewTables) throw new Error(`Table "${name}" is not in the schema.`);
    if (!/^[A-Za-z][A-Za-z0-9_]{0,63}$/.test(name)) throw new Error(`Invalid table name "${name}".`);
    const table = this.register(this.stored.nextTableNumber++, name, [], null);
    if (this.storage.inTransaction) this.save();
    else this.inBatch(() => this.save());
    return table;
  }

  get tableNumbers(): number[] {
    return [...this.byNumber.keys()];
  }

  /** Returns the name of the table that owns an index, for conflict error messages. */
  tableOfIndex(indexId: number): string | null {
    return (
      [...this.byName.values()].find((table) => table.indexes.some((index) => index.id === indexId))?.name ??
      null
    );
  }

  /** Maps the table number in a document id to the table's name, for `v.id()` validation. */
  readonly tableNameOf = (tableNumber: number): string | null => this.byNumber.get(tableNumber)?.name ?? null;

  private register(number: number, name: string, indexes: IndexInfo[], rules: string | null): TableInfo {
    const table: TableInfo = {
      number,
      name,
      isSystem: name.startsWith("_"),
      indexes,
      checkDocument: null,
      codec: null,
      rules,
    };
    this.byName.set(name, table);
    this.byNumber.set(number, table);
    return table;
  }

  private plan(spec: TableSpec, systemNumber: number | null): TablePlan {
    const table =
      this.byName.get(spec.name) ??
      this.register(systemNumber ?? this.stored.nextTableNumber++, spec.name, [], null);
    const kept: IndexInfo[] = [];
    const added: IndexInfo[] = [];
    for (const wanted of spec.indexes) {
      const existing = table.indexes.find((index) => sameIndex(index, wanted));
      if (existing !== undefined) kept.push(existing);
      else added.push({ id: this.stored.nextIndexId++, name: wanted.name, fields: [...wanted.fields] });
    }
    return { table, spec, kept, added, dropped: table.indexes.filter((index) => !kept.includes(index)) };
  }

  /**
   * Validates a table's stored documents against its new validator, and throws an error that names the first invalid
   * document.
   */
  private checkStored(plan: TablePlan): void {
    const invalid = this.findInvalidDocument(plan);
    if (invalid === null) return;
    throw new Error(
      `Document with ID "${invalid.id}" in table "${plan.table.name}" does not match the schema: ${invalid.failure}`,
    );
  }

  private findInvalidDocument({ table, spec }: TablePlan): { id: string; failure: string } | null {
    const check = spec.checkDocument;
    if (check === null || spec.rules === table.rules || spec.rules === null) return null;
    if (table.rules !== null && isWiderValidator(JSON.parse(table.rules), JSON.parse(spec.rules)))
      return null;
    for (const rows of this.batches(table)) {
      for (const [internalId, { value }] of rows) {
        const failure = check(value);
        if (failure !== null) return { id: encodeId(table.number, internalId), failure };
      }
    }
    return null;
  }

  /**
   * Returns an error message if a table that was removed from the schema still has documents. A table without a stored
   * validator was not in the previous schema either, so its documents are unused and are ignored.
   */
  private unknownData({ rules, number }: TableInfo): string | undefined {
    return rules !== null && this.storage.lastInternalId(number) !== null
      ? "The table is not in the schema."
      : undefined;
  }

  private empty(name: string): void {
    const table = this.find(name);
    if (table === null) return;
    for (const { id } of table.indexes) this.storage.dropIndex(id);
    for (const rows of this.batches(table))
      for (const [id] of rows) this.storage.deleteDocument(table.number, id);
  }

  private backfill({ table, added }: TablePlan): void {
    if (added.length === 0) return;
    for (const rows of this.batches(table)) {
      this.inBatch(() => {
        for (const [internalId, { value: document }] of rows) {
          for (const index of added)
            this.storage.putIndexKey(index.id, indexKey(index, document, internalId));
        }
      });
    }
  }

  /** Yields all of a table's documents, in batches of `BACKFILL_BATCH`. */
  private *batches(table: TableInfo): Generator<Row[]> {
    let from = "";
    for (;;) {
      const rows = this.storage.scanDocuments(table.number, from, null, "asc", BACKFILL_BATCH);
      if (rows.length > 0) yield rows;
      if (rows.length < BACKFILL_BATCH) return;
      from = `${rows.at(-1)![0]}\0`;
    }
  }

  /** Deletes the keys of indexes that were dropped, or whose backfill never finished. */
  private clearAbandoned(): void {
    const abandoned = this.stored.abandoned ?? [];
    if (abandoned.length === 0) return;
    this.inBatch(() => {
      for (const indexId of abandoned) this.storage.dropIndex(indexId);
      this.stored.abandoned = [];
      this.save();
    });
  }

  private save(): void {
    this.stored.tables = [...this.byName.values()].map(({ number, name, indexes, rules }) => ({
      number,
      name,
      indexes,
      rules,
    }));
    this.storage.setMeta(META_NAME, JSON.stringify(this.stored));
  }

  private inBatch<T>(work: () => T): T {
    this.storage.begin();
    try {
      const result = work();
      this.storage.commit();
      return result;
    } catch (error) {
      this.storage.rollback();
      throw error;
    }
  }
}

/** Returns the spec for an existing table that is not in the schema. The table keeps its documents, but has no indexes. */
function specForUnlistedTable(name: string, strict: boolean): TableSpec {
  const refuse = (): string => `Table "${name}" is not in the schema.`;
  return { name, indexes: [], checkDocument: strict ? refuse : null, rules: null };
}

function sameIndex(index: IndexInfo, wanted: { name: string; fields: string[] }): boolean {
  return index.name === wanted.name && JSON.stringify(index.fields) === JSON.stringify(wanted.fields);
}
