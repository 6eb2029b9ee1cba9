/**
 * A transaction: a snapshot, a read set, and an overlay of pending writes that the transaction's own later reads can
 * see. Nothing reaches storage before the commit. A nested mutation sets a savepoint with `mark`, and rolls back to
 * that savepoint if it fails.
 *
 * As on Convex, a transaction does not see concurrent commits, and conflicts are detected when it commits.
 */
import { ConflictError, notSupported } from "./errors.ts";
import type { Catalog, IndexInfo, TableInfo } from "./catalog.ts";
import { PACKED_TABLES } from "./packs.ts";
import { smallestKeyAfter, ReadSet, type WrittenKeys } from "./read-set.ts";
import { LimitCounters } from "./limits.ts";
import { OverlayIndex } from "./overlay-index.ts";
import { type EarlierVersion, Snapshot } from "./snapshot.ts";
import { StoredDocument } from "./stored-document.ts";
import { checkDocument } from "./values/check-value.ts";
import { encodeId } from "./values/doc-id.ts";
import type { JsonObject } from "./values/json.ts";
import type { Row, Storage } from "./storage.ts";

/** The engine services that a transaction uses. */
export interface TransactionHost {
  readonly storage: Storage;
  readonly catalog: Catalog;
  /** The number of commits so far. A transaction records this number when it begins. */
  commitCount(): number;
  /** Returns the written keys of every commit after the first `sinceCount`. */
  writtenSince(sinceCount: number): Iterable<WrittenKeys>;
  /** A fresh internal id for a document created now, unique and increasing in this database. */
  nextInternalId(nowMs: number): { internalId: string; creationTimeMs: number };
  /** For tests: called before each write to a table, and may throw. */
  beforeWrite?: (table: string) => void;
}

/**
 * The index keys of one version of a document, in the order of its table's indexes. Null if the document does not
 * exist.
 */
type VersionKeys = readonly string[] | null;

/** A document's state within a transaction. `document` and `keys` are both null if it has been deleted. */
interface Version {
  readonly document: StoredDocument | null;
  readonly keys: VersionKeys;
}

interface PendingDocument extends EarlierVersion {
  /** The document's index keys in storage, from before this transaction. */
  readonly storedKeys: VersionKeys;
  version: Version;
}

interface UndoStep {
  readonly key: string;
  /** Null when the transaction had not written the document before. */
  readonly previous: Version | null;
}

export class Transaction {
  /** Whether user code has read the clock, in which case its result can become stale without a commit. */
  hasReadClock = false;
  readonly reads = new ReadSet();
  readonly limits: LimitCounters;
  readonly beganAtCount: number;
  /** The pending writes, by internal id, which is unique in the database. */
  private readonly pending = new Map<string, PendingDocument>();
  /**
   * The pending writes' changes to each index. They are built only when a written table is first scanned, because most
   * transactions never scan a table after writing to it.
   */
  private overlays: Map<number, OverlayIndex> | null = null;
  private snapshot: Snapshot | null = null;
  private readonly tablesWritten = new Set<TableInfo>();
  private readonly undoLog: UndoStep[] = [];
  private readonly host: TransactionHost;
  readonly nowMs: number;
  /** The timestamp of the newest commit that the transaction sees, in nanoseconds. */
  readonly snapshotTs: bigint;

  constructor(host: TransactionHost, nowMs: number, snapshotTs: bigint, parent?: Transaction) {
    this.host = host;
    this.nowMs = nowMs;
    this.snapshotTs = snapshotTs;
    this.beganAtCount = parent?.beganAtCount ?? host.commitCount();
    this.limits = parent?.limits ?? new LimitCounters();
    if (parent !== undefined) this.snapshot = parent.snapshot ??= new Snapshot();
  }

  /**
   * Returns a reader of the same snapshot, for `useStaleSnapshot`. It sees none of this transaction's writes. Its reads
   * count toward this transaction's limits, but cause no conflict.
   */
  snapshotReader(): Transaction {
    return new Transaction(this.host, this.nowMs, this.snapshotTs, this);
  }

  get hasWrites(): boolean {
    return this.pending.size > 0;
  }

  get(table: TableInfo, internalId: string): StoredDocument | null {
    const document = this.peek(table, internalId);
    this.recordGet(table, internalId, document);
    return document;
  }

  /** Like `get`, but records no read. A caller that acts on the result must call `recordGet`. */
  peek(table: TableInfo, internalId: string): StoredDocument | null {
    const entry = this.pending.get(internalId);
    if (entry?.table === table) return entry.version.document;
    const earlier = this.snapshot?.versions.get(internalId);
    return earlier?.table === table
      ? earlier.stored
      : this.host.storage.getDocument(table.number, internalId);
  }

  recordGet(table: TableInfo, internalId: string, document: StoredDocument | null): void {
    this.reads.add(-table.number, internalId, smallestKeyAfter(internalId));
    this.limits.countRange();
    if (document !== null) this.limits.countRead(document.bytes);
  }

  newId(table: TableInfo): { id: string; internalId: string; creationTimeMs: number } {
    const { internalId, creationTimeMs } = this.host.nextInternalId(this.nowMs);
    return { id: encodeId(table.number, internalId), internalId, creationTimeMs };
  }

  /** Creates a document and returns its id. */
  insert(table: TableInfo, value: JsonObject): string {
    const { id, internalId, creationTimeMs } = this.newId(table);
    this.update(table, internalId, null, { ...value, _creationTime: creationTimeMs, _id: id });
    return id;
  }

  /** Replaces the document (null deletes it). `before` is what `get` returned. Fields are sorted, as on Convex. */
  update(
    table: TableInfo,
    internalId: string,
    before: StoredDocument | null,
    fields: JsonObject | null,
  ): void {
    const sorted = fields && Object.entries(fields).toSorted(([a], [b]) => (a < b ? -1 : 1));
    this.write(table, internalId, before, sorted && StoredDocument.of(Object.fromEntries(sorted)), false);
  }

  /**
   * Like `update`, for a document that is already serialized. `isValid` skips the limit and schema checks. Writing an
   * identical document does nothing.
   */
  write(
    table: TableInfo,
    internalId: string,
    before: StoredDocument | null,
    document: StoredDocument | null,
    isValid: boolean,
  ): void {
    if (document?.json === before?.json) return;
    this.host.beforeWrite?.(table.name);
    if (document !== null && !isValid) checkFits(table, document);
    this.limits.countWrite(document?.bytes ?? 0);
    const version: Version = { document, keys: document?.keys(table.indexes, internalId, before) ?? null };
    let entry = this.pending.get(internalId);
    this.undoLog.push({ key: internalId, previous: entry?.version ?? null });
    if (entry === undefined) {
      const storedKeys = before?.keys(table.indexes, internalId) ?? null;
      entry = {
        table,
        internalId,
        stored: before,
        storedKeys,
        version: { document: before, keys: storedKeys },
      };
      this.pending.set(internalId, entry);
      this.tablesWritten.add(table);
    }
    this.moveKeys(entry, entry.version.keys, version.keys);
    entry.version = version;
  }

  /**
   * Returns one page of rows with keys in [lo, hi), with this transaction's own writes merged in. `next` is where the
   * next page starts (the new `lo`, or the new `hi` when descending), or null if the range is exhausted. No read is
   * recorded, because only the caller knows how many rows it consumes.
   */
  page(source: RowSource, lo: string, hi: string | null, order: "asc" | "desc", limit: number): RowPage {
    if (this.overlays === null && this.tablesWritten.has(source.table)) {
      this.overlays = new Map();
      for (const entry of this.pending.values()) this.moveKeys(entry, entry.storedKeys, entry.version.keys);
    }
    const overlay = this.overlays?.get(source.space);
    const ascending = order === "asc";
    const stored = source.scan(this.host.storage, lo, hi, order, limit);
    const last = stored.length === limit ? stored.at(-1)![0] : null;
    const current = { rows: stored, next: last === null ? null : ascending ? smallestKeyAfter(last) : last };
    const { rows: visible, next } =
      this.snapshot?.restore(source, current, { lo, hi, order, limit }) ?? current;
    const rows = this.withPending(source, visible);
    if (overlay === undefined || overlay.size === 0) return { rows, next };
    const merged = rows.filter(([key]) => !overlay.has(key));
    const from = !ascending && next !== null ? next : lo;
    const to = ascending && next !== null ? next : hi;
    const added = overlay.present(from, to, order, limit);
    if (added.length === 0) return { rows: merged, next };
    for (const key of added) merged.push([key, this.peek(source.table, source.internalIdOf(key))!]);
    const direction = ascending ? 1 : -1;
    merged.sort((a, b) => (a[0] < b[0] ? -direction : direction));
    // Storage and the overlay each supplied their first `limit` rows, so no row is missing from the first `limit`
    // merged rows.
    if (merged.length < limit) return { rows: merged, next };
    merged.length = limit;
    const cut = merged.at(-1)![0];
    return { rows: merged, next: ascending ? smallestKeyAfter(cut) : cut };
  }

  /** Whether the transaction has already read or written this document. */
  hasSeen(table: TableInfo, internalId: string): boolean {
    const keys = this.peek(table, internalId)?.keys(table.indexes, internalId) ?? [];
    const places: WrittenKeys = new Map(keys.map((key, position) => [table.indexes[position]!.id, [key]]));
    return (
      this.pending.has(internalId) || this.reads.touchedBy(places.set(-table.number, [internalId])) !== null
    );
  }

  /** Hides another transaction's commit from this transaction's reads. */
  hide(other: Transaction): void {
    (this.snapshot ??= new Snapshot()).hide(other.pending.values());
  }

  /**
   * Checks for a conflict: a later commit that changed data that this transaction read. Returns the key space of the
   * changed data, or null if there is no conflict.
   */
  changedSpace(): number | null {
    if (this.host.commitCount() === this.beganAtCount) return null;
    for (const written of this.host.writtenSince(this.beganAtCount)) {
      const space = this.reads.touchedBy(written);
      if (space !== null) return space;
    }
    return null;
  }

  /** Throws `ConflictError` if a later commit has changed something that this transaction read. */
  validate(): void {
    const space = this.changedSpace();
    if (space !== null)
      throw new ConflictError(this.host.catalog.findByNumber(-space)?.name ?? this.tableOfIndex(space));
  }

  mark(): number {
    return this.undoLog.length;
  }

  /** Rolls back every write made after the savepoint `mark`. Reads stay recorded. */
  undoTo(mark: number): void {
    while (this.undoLog.length > mark) {
      const step = this.undoLog.pop()!;
      const entry = this.pending.get(step.key)!;
      const { previous } = step;
      this.moveKeys(entry, entry.version.keys, previous === null ? entry.storedKeys : previous.keys);
      if (previous === null) this.pending.delete(step.key);
      else entry.version = previous;
    }
  }

  /** Applies the pending writes to the open storage transaction. Returns the written keys, for invalidating readers. */
  apply(): WrittenKeys {
    const written: WrittenKeys = new Map();
    const { storage } = this.host;
    const appended = new Map<number, Row[]>();
    for (const { table, internalId, storedKeys, version } of this.pending.values()) {
      if (storedKeys === null && version.keys === null) continue;
      written.getOrInsert(-table.number, []).push(internalId);
      if (version.document === null) storage.deleteDocument(table.number, internalId);
      else if (storedKeys === null && PACKED_TABLES.has(table.name))
        appended.getOrInsert(table.number, []).push([internalId, version.document]);
      else storage.putDocument(table.number, internalId, version.document);
      for (const [position, index] of table.indexes.entries()) {
        const from = storedKeys?.[position] ?? null;
        applyIndex(storage, written, index, from, version.keys?.[position] ?? null);
      }
    }
    for (const [tableNumber, rows] of appended) storage.appendDocuments(tableNumber, rows);
    return written;
  }

  /** Returns the names of the tables written, for the scheduler and for conflict error messages. */
  writtenTables(): Set<string> {
    return new Set([...this.pending.values()].map((entry) => entry.table.name));
  }

  private withPending(source: RowSource, rows: Row[]): Row[] {
    if (!this.tablesWritten.has(source.table)) return rows;
    for (const row of rows)
      row[1] = this.pending.get(source.internalIdOf(row[0]))?.version.document ?? row[1];
    return rows;
  }

  /**
   * Updates the index overlays when a document's keys change from `from` to `to`. An overlay must hold exactly the keys
   * that differ from storage.
   */
  private moveKeys(entry: PendingDocument, from: VersionKeys, to: VersionKeys): void {
    if (this.overlays === null) return;
    const { table, internalId, storedKeys } = entry;
    if ((from === null) !== (to === null)) {
      this.overlay(-table.number).set(internalId, to !== null, storedKeys !== null);
    }
    for (const [position, index] of table.indexes.entries()) {
      const left = from?.[position];
      const entered = to?.[position];
      if (left === entered) continue;
      const stored = storedKeys?.[position];
      const overlay = this.overlay(index.id);
      if (left !== undefined) overlay.set(left, false, left === stored);
      if (entered !== undefined) overlay.set(entered, true, entered === stored);
    }
  }

  private overlay(space: number): OverlayIndex {
    let overlay = this.overlays!.get(space);
    if (overlay === undefined) this.overlays!.set(space, (overlay = new OverlayIndex()));
    return overlay;
  }

  private tableOfIndex(indexId: number): string {
    return this.host.catalog.tableOfIndex(indexId) ?? String(indexId);
  }
}

export interface RowPage {
  rows: Row[];
  next: string | null;
}

/** The source of a range read: an index, or a table's documents in creation order. */
export interface RowSource {
  readonly table: TableInfo;
  readonly space: number;
  scan(storage: Storage, lo: string, hi: string | null, order: "asc" | "desc", limit: number): Row[];
  internalIdOf(key: string): string;
}

export function indexSource(table: TableInfo, index: IndexInfo): RowSource {
  return {
    table,
    space: index.id,
    scan: (storage, lo, hi, order, limit) => storage.scanIndex(index.id, table.number, lo, hi, order, limit),
    internalIdOf: (key) => key.slice(-16),
  };
}

export function documentSource(table: TableInfo): RowSource {
  return {
    table,
    space: -table.number,
    scan: (storage, lo, hi, order, limit) => storage.scanDocuments(table.number, lo, hi, order, limit),
    internalIdOf: (key) => key,
  };
}

function checkFits(table: TableInfo, { value, json }: StoredDocument): void {
  checkDocument(value);
  const failure = table.checkDocument?.(value) ?? null;
  if (failure !== null) {
    throw new Error(
      `Failed to insert or update a document in table "${table.name}" because it does not match the ` +
        `schema: ${failure}`,
    );
  }
  if (json.includes('{"$commitTs":null}')) throw notSupported("db.vars.commitTs");
}

function applyIndex(
  storage: Storage,
  written: WrittenKeys,
  index: IndexInfo,
  from: string | null,
  to: string | null,
): void {
  if (from !== null) written.getOrInsert(index.id, []).push(from);
  if (from === to) return;
  if (from !== null) storage.deleteIndexKey(index.id, from);
  if (to !== null) {
    storage.putIndexKey(index.id, to);
    written.getOrInsert(index.id, []).push(to);
  }
}
