/**
 * The storage layer over SQLite. Each table and index has its own B-tree, created on the first write: documents_<table
 * number> is ordered by creation time, and index_<index id> by key. An internal id is 16 bytes and starts with the
 * creation time, which is unique in the database, so a table is its own by_creation_time index. Keys are binary
 * strings, with one character per byte.
 *
 * This module knows nothing about schemas, document contents or the transactions of user functions.
 */
import { chmodSync, closeSync, fdatasyncSync, openSync, realpathSync, renameSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import Database from "better-sqlite3";
import { must } from "../shared/assert.ts";
import {
  beginSnapshot,
  storageErrorFrom,
  toFlushError,
  lockWriter,
  openDatabaseFile,
  type OpenOptions,
  withoutBusyTimeout,
} from "./database-file.ts";
import { StorageError } from "./errors.ts";
import { FlushRecord } from "./flush-record.ts";
import type { EngineHost } from "./host.ts";
import { isPackReference, ROWS_PER_PACK, DocumentPacks } from "./packs.ts";
import { CACHED_SCAN_ROWS_MAX, ReadCache, type RangeScan } from "./read-cache.ts";
import { StoredDocument } from "./stored-document.ts";
import { SqliteTrees } from "./trees.ts";
import { decodeId } from "./values/doc-id.ts";
import { bufferToKey, keyToBuffer } from "./values/order-key.ts";

/** A key greater than every real key. Index keys start with a tag of at most 0x15, and ids with a creation time. */
const KEY_MAX = Buffer.alloc(17, 0xff);
/** How many pages a backup copies per event loop turn, which takes about a millisecond. */
const COPY_PAGES = 200;
/**
 * The maximum number of unflushed pages during a backup (8 MiB). At the end of the copy, SQLite blocks the process
 * while it flushes the remaining pages, so few pages must remain in case the disk is slow.
 */
const UNFLUSHED_PAGES_MAX = 2_000;
const ID_BYTES = 16;
const CREATION_TIME_BYTES = 8;
const CREATED_MAX = 2n ** 63n - 1n;

export type Row = [key: string, document: StoredDocument];

const scratch = new DataView(new ArrayBuffer(CREATION_TIME_BYTES));

/**
 * Returns a document's integer key, which is the bits of its creation time. For positive doubles, the bits sort in the
 * same order as the values. An id stores the time with its sign bit flipped, so the bit is flipped back. `id` can also
 * be a range bound that is shorter than an id, and is then padded with zeros.
 */
function createdOf(id: string): bigint {
  for (let i = 0; i < CREATION_TIME_BYTES; i++) scratch.setUint8(i, i < id.length ? id.charCodeAt(i) : 0);
  scratch.setUint8(0, scratch.getUint8(0) ^ 0x80);
  return scratch.getBigInt64(0);
}

export class Storage {
  private readonly db: Database.Database;
  /**
   * The file descriptor of the write-ahead log, for flushing it. SQLite keeps the same log file until the connection
   * closes, and holds no lock on it.
   */
  private logDescriptor: number | null;
  private readonly flushRecord: FlushRecord;
  private readonly statements;
  private readonly trees: SqliteTrees;
  private readonly packs: DocumentPacks;
  private readonly cache = new ReadCache();
  /**
   * For each table, the newest appended rows. They stay uncompressed until there are enough of them to compress
   * together as a pack (see packs.ts).
   */
  private readonly unpacked = new Map<number, Row[]>();
  readonly file: string;
  /** Null unless the file is shared with Litestream. */
  private readonly writerLock: Database.Database | null;

  private constructor(db: Database.Database, file: string, writerLock: Database.Database | null) {
    this.file = file;
    this.writerLock = writerLock;
    this.db = db;
    this.statements = prepare(db, writerLock !== null);
    this.trees = new SqliteTrees(db);
    this.packs = new DocumentPacks(db);
    // Resolve symbolic links, because SQLite puts the log beside the link's target.
    this.logDescriptor = openSync(`${realpathSync(file)}-wal`, "r+");
    if (writerLock !== null) fdatasyncSync(this.logDescriptor);
    this.flushRecord = new FlushRecord(file);
  }

  /**
   * Opens or creates the database file.
   * @throws StorageError if the file belongs to another program, or is damaged, lost, of an unsupported version or in
   * use
   */
  static open(file: string, options: OpenOptions = {}): Storage {
    const writerLock = options.isShared ? lockWriter(file) : null;
    try {
      return openDatabaseFile(file, options, (db) => new Storage(db, file, writerLock));
    } catch (error) {
      writerLock?.close();
      throw error;
    }
  }

  /** Called when a read finds the file damaged or unreadable. The read also throws the same error. */
  onReadFailure: (error: StorageError) => void = () => undefined;

  getDocument(tableNumber: number, id: string): StoredDocument | null {
    const cached = this.cache.document(tableNumber, id);
    if (cached !== undefined) return cached;
    try {
      const row = this.trees.documents(tableNumber)?.get.get(createdOf(id), keyToBuffer(id));
      if (row === undefined) return null;
      const document = new StoredDocument(this.packs.resolve((row as [string])[0]));
      this.cache.setDocument(tableNumber, id, document);
      return document;
    } catch (error) {
      throw this.readFailed(error);
    }
  }

  /** Documents with lo <= id < hi, in the given order; `hi` null means to the end. */
  scanDocuments(
    tableNumber: number,
    lo: string,
    hi: string | null,
    order: "asc" | "desc",
    limit: number,
  ): Row[] {
    return this.cachedScan(-tableNumber, tableNumber, { lo, hi, order, limit }, () => {
      const scan = this.trees.scanDocuments(tableNumber, order, limit);
      const until = hi === null ? CREATED_MAX : createdOf(hi);
      return this.rows(scan, createdOf(lo), until, keyToBuffer(lo), hi === null ? KEY_MAX : keyToBuffer(hi));
    });
  }

  /** Rows of an index with lo <= key < hi, each with its document, in the given order. */
  scanIndex(
    indexId: number,
    tableNumber: number,
    lo: string,
    hi: string | null,
    order: "asc" | "desc",
    limit: number,
  ): Row[] {
    return this.cachedScan(indexId, tableNumber, { lo, hi, order, limit }, () => {
      const scan = this.trees.scanIndex(indexId, tableNumber, order, limit);
      return this.rows(scan, keyToBuffer(lo), hi === null ? KEY_MAX : keyToBuffer(hi));
    });
  }

  /** The largest internal id of a table, null when it is empty. */
  lastInternalId(tableNumber: number): string | null {
    return this.scanDocuments(tableNumber, "", null, "desc", 1)[0]?.[0] ?? null;
  }

  /**
   * Inserts or replaces a document.
   * @throws StorageError if another document in the table has the same creation time
   */
  putDocument(tableNumber: number, id: string, document: StoredDocument): void {
    this.unpacked.delete(tableNumber);
    this.put(tableNumber, id, document.json);
    this.cache.setDocument(tableNumber, id, document);
  }

  /** Inserts new rows into a table whose rows rarely change, and compresses them in packs (see packs.ts). */
  appendDocuments(tableNumber: number, rows: readonly Row[]): void {
    const stored = this.unpacked.get(tableNumber) ?? [];
    const waiting = [...stored, ...rows];
    const isFull = waiting.length >= ROWS_PER_PACK;
    // Delete the stored rows and reinsert them packed. Shrinking them in place would leave their pages almost empty.
    if (isFull) for (const [id] of stored) this.deleteDocument(tableNumber, id);
    while (waiting.length >= ROWS_PER_PACK) {
      const pack = waiting.splice(0, ROWS_PER_PACK);
      const references = this.packs.add(pack.map(([, { json }]) => json));
      for (const [line, [id]] of pack.entries()) this.put(tableNumber, id, references[line]!);
    }
    for (const [id, { json }] of isFull ? waiting : rows) this.put(tableNumber, id, json);
    this.unpacked.set(tableNumber, waiting);
  }

  private put(tableNumber: number, id: string, json: string): void {
    this.cache.invalidateScans(-tableNumber);
    const { put } = this.trees.documentsForWrite(tableNumber);
    if (put.run(createdOf(id), keyToBuffer(id), json).changes === 1) return;
    if (this.unpack(tableNumber, id)) return this.put(tableNumber, id, json);
    throw new StorageError("corrupt", `${this.file}: two documents have the same creation time.`);
  }

  deleteDocument(tableNumber: number, id: string): void {
    this.unpacked.delete(tableNumber);
    this.cache.deleteDocument(id);
    this.cache.invalidateScans(-tableNumber);
    const result = this.trees.documents(tableNumber)?.delete.run(createdOf(id));
    if (result?.changes === 0 && this.unpack(tableNumber, id)) this.deleteDocument(tableNumber, id);
  }

  /**
   * Unpacks the pack that contains a document, so that the old version does not remain in the pack after a change.
   * Returns false if the document is not packed.
   */
  private unpack(tableNumber: number, id: string): boolean {
    const { get, restore } = this.trees.documentsForWrite(tableNumber);
    const [stored] = (get.get(createdOf(id), keyToBuffer(id)) ?? []) as [string?];
    if (stored === undefined || !isPackReference(stored)) return false;
    for (const json of this.packs.remove(stored))
      restore.run(json, createdOf(decodeId((JSON.parse(json) as { _id: string })._id)!.internal));
    return true;
  }

  /** Adds a key to an index. The key must end with its document's internal id. */
  putIndexKey(indexId: number, key: string): void {
    this.cache.invalidateScans(indexId);
    this.trees.indexForWrite(indexId).put.run(keyToBuffer(key), createdOf(key.slice(-ID_BYTES)));
  }

  deleteIndexKey(indexId: number, key: string): void {
    this.cache.invalidateScans(indexId);
    this.trees.index(indexId)?.delete.run(keyToBuffer(key));
  }

  /** Drops an index with all its keys. The freed pages are not rewritten, so this adds little to the write-ahead log. */
  dropIndex(indexId: number): void {
    this.cache.invalidateScans(indexId);
    this.trees.dropIndex(indexId);
  }

  getMeta(name: string): string | null {
    const row = this.statements.getMeta.get(name) as [string] | undefined;
    return row === undefined ? null : row[0];
  }

  setMeta(name: string, value: string): void {
    this.statements.setMeta.run(name, value);
  }

  get inTransaction(): boolean {
    return this.db.inTransaction;
  }

  begin(): void {
    this.statements.begin.run();
  }

  /** Begins a transaction, or returns false if Litestream holds the write lock. */
  tryBegin(): boolean {
    try {
      if (this.writerLock === null) this.begin();
      else withoutBusyTimeout(this.db, () => this.begin());
      return true;
    } catch (error) {
      if (error instanceof Database.SqliteError && error.code.startsWith("SQLITE_BUSY")) return false;
      throw error;
    }
  }

  /**
   * Writes everything since `begin` to the log. The commit then survives a process crash, but survives a power loss
   * only after `flush`.
   */
  commit(): void {
    try {
      this.statements.commit.run();
    } catch (error) {
      this.rollback();
      throw storageErrorFrom(error, this.file);
    }
  }

  /**
   * Resolves when every commit so far is on disk. `timestamp` is the last commit's timestamp.
   * @throws StorageError
   */
  async flush(host: Pick<EngineHost, "flushFile">, timestamp: bigint): Promise<void> {
    try {
      await host.flushFile(must(this.logDescriptor, "the database is closed"));
      if (this.logDescriptor !== null) this.flushRecord.write(timestamp);
    } catch (error) {
      throw toFlushError(error, this.file);
    }
  }

  rollback(): void {
    // Clear the caches even if no transaction is open, because SQLite may have rolled back automatically.
    this.unpacked.clear();
    this.packs.clearCache();
    this.cache.clear();
    if (!this.db.inTransaction) return;
    this.statements.rollback.run();
    this.trees.clearCache();
  }

  /**
   * Copies the database into a new file while the database stays in use. The copy includes commits made in the
   * meantime. The caller should verify the copy with `checkDatabaseFile`, which is too slow to run here.
   *
   * The copy proceeds in steps, one per event loop turn, and calls `onStep` after each. A step copies nothing while a
   * transaction is open, and `isBlocked` is then true. No transaction may be open during the first step.
   *
   * A file shared with Litestream is instead copied from a snapshot, through a separate connection, because each write
   * by Litestream would restart the copy.
   * @param flushed resolves when the copied commits are also on disk in the original. `file` appears only after that
   * @throws StorageError if the copy cannot be written. No partial file is left behind
   */
  async copyTo(
    file: string,
    onStep: (isBlocked: boolean) => void,
    flushed?: () => Promise<void>,
  ): Promise<void> {
    const draft = `${file}.part`;
    let unflushedPages = 0;
    let isFlushing = false;
    let source = this.db;
    try {
      if (this.writerLock !== null) source = beginSnapshot(new Database(this.file, { readonly: true }));
      await source.backup(draft, {
        progress: () => {
          if (isFlushing) return 0;
          onStep(source === this.db && this.db.inTransaction);
          unflushedPages += COPY_PAGES;
          if (unflushedPages <= UNFLUSHED_PAGES_MAX) return COPY_PAGES;
          unflushedPages = 0;
          isFlushing = true;
          void flush(draft).finally(() => (isFlushing = false));
          return 0;
        },
      });
      chmodSync(draft, 0o600);
      await flushed?.();
      renameSync(draft, file);
    } catch (error) {
      throw storageErrorFrom(error, draft);
    } finally {
      if (source !== this.db) source.close();
      for (const suffix of ["", "-journal", "-wal", "-shm"]) rmSync(`${draft}${suffix}`, { force: true });
    }
  }

  /** Turns a driver error raised by any call above into a StorageError. */
  toStorageError(error: unknown): Error {
    return storageErrorFrom(error, this.file);
  }

  close(): void {
    this.cache.clear();
    this.db.close();
    this.writerLock?.close();
    if (this.logDescriptor === null) return;
    closeSync(this.logDescriptor);
    this.flushRecord.close();
    this.logDescriptor = null;
  }

  private cachedScan(space: number, tableNumber: number, scan: RangeScan, read: () => Row[]): Row[] {
    const keys = this.cache.keys(space, scan);
    if (keys !== undefined)
      return keys.map((key) => [key, this.getDocument(tableNumber, key.slice(-ID_BYTES))!]);
    const rows = read();
    if (rows.length <= CACHED_SCAN_ROWS_MAX)
      this.cache.setKeys(
        space,
        scan,
        rows.map(([key]) => key),
      );
    return rows;
  }

  private rows(scan: Database.Statement | null, ...parameters: unknown[]): Row[] {
    if (scan === null) return [];
    try {
      const rows = scan.all(...parameters) as [Buffer, string][];
      return rows.map(([key, stored]) => [bufferToKey(key), new StoredDocument(this.packs.resolve(stored))]);
    } catch (error) {
      throw this.readFailed(error);
    }
  }

  private readFailed(error: unknown): Error {
    const explained = storageErrorFrom(error, this.file);
    if (explained instanceof StorageError) this.onReadFailure(explained);
    return explained;
  }
}

function prepare(db: Database.Database, isShared: boolean) {
  return {
    getMeta: db.prepare("SELECT value FROM meta WHERE name = ?").raw(),
    setMeta: db.prepare("INSERT OR REPLACE INTO meta (name, value) VALUES (?, ?)"),
    // If the file is shared with Litestream, take the write lock at the start. Otherwise Litestream could write after
    // the transaction's first read, and SQLite would then refuse the transaction's writes.
    begin: db.prepare(isShared ? "BEGIN IMMEDIATE" : "BEGIN"),
    commit: db.prepare("COMMIT"),
    rollback: db.prepare("ROLLBACK"),
  };
}

/**
 * Flushes a file and ignores errors. SQLite flushes the file again at the end of the copy, and reports any disk failure
 * then.
 */
async function flush(file: string): Promise<void> {
  const handle = await open(file, "r+").catch(() => null);
  await handle?.datasync().catch(() => undefined);
  await handle?.close();
}
