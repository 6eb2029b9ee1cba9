/**
 * The B-trees of a database file, and their prepared statements. Each table and index has its own tree, so its depth
 * depends only on its own size. A table's tree has integer keys, so its inner pages hold no rows. A tree is created by
 * its first write, and reads as empty until then.
 */
import type Database from "better-sqlite3";

type Order = "asc" | "desc";

interface DocumentStatements {
  /**
   * Takes the creation time and the full id, because an id with the same time but different random bytes is a different
   * document.
   */
  readonly get: Database.Statement;
  /** `put` and `delete` skip a packed row (see packs.ts), which must first be unpacked with `restore`. */
  readonly put: Database.Statement;
  readonly delete: Database.Statement;
  readonly restore: Database.Statement;
}

interface IndexStatements {
  readonly put: Database.Statement;
  readonly delete: Database.Statement;
}

/**
 * The maximum number of cached scan statements. If callers use very many different limits, the cache is cleared and
 * refilled.
 */
const SCANS_MAX = 1_024;

export class SqliteTrees {
  private readonly documentTrees = new Map<number, DocumentStatements>();
  private readonly indexTrees = new Map<number, IndexStatements>();
  /** The prepared scan statements, one for each tree, order and limit. See `scan`. */
  private readonly scans = new Map<string, Database.Statement>();
  private names: Set<string>;
  private readonly db: Database.Database;

  constructor(db: Database.Database) {
    this.db = db;
    this.names = namesIn(db);
  }

  /** Returns a table's statements, or null if the table has never been written to. */
  documents(tableNumber: number): DocumentStatements | null {
    const known = this.documentTrees.get(tableNumber);
    if (known !== undefined) return known;
    const name = `documents_${tableNumber}`;
    if (!this.names.has(name)) return null;
    const { db } = this;
    const made: DocumentStatements = {
      get: db.prepare(`SELECT value FROM ${name} WHERE created = ? AND id = ?`).raw(),
      restore: db.prepare(`UPDATE ${name} SET value = ? WHERE created = ?`),
      put: db.prepare(
        `INSERT INTO ${name} (created, id, value) VALUES (?, ?, ?)
         ON CONFLICT (created) DO UPDATE SET value = excluded.value WHERE id = excluded.id AND value >= '{'`,
      ),
      delete: db.prepare(`DELETE FROM ${name} WHERE created = ? AND value >= '{'`),
    };
    this.documentTrees.set(tableNumber, made);
    return made;
  }

  documentsForWrite(tableNumber: number): DocumentStatements {
    return this.documents(tableNumber) ?? this.documents(this.makeDocuments(tableNumber))!;
  }

  /** Returns an index's statements, or null if the index has never been written to. */
  index(indexId: number): IndexStatements | null {
    const known = this.indexTrees.get(indexId);
    if (known !== undefined) return known;
    const name = `index_${indexId}`;
    if (!this.names.has(name)) return null;
    const made: IndexStatements = {
      put: this.db.prepare(`INSERT OR REPLACE INTO ${name} (key, created) VALUES (?, ?)`),
      delete: this.db.prepare(`DELETE FROM ${name} WHERE key = ?`),
    };
    this.indexTrees.set(indexId, made);
    return made;
  }

  indexForWrite(indexId: number): IndexStatements {
    return this.index(indexId) ?? this.index(this.makeIndex(indexId))!;
  }

  dropIndex(indexId: number): void {
    this.db.exec(`DROP TABLE IF EXISTS index_${indexId}`);
    this.clearCache();
  }

  /**
   * Returns the statement that scans a table. Its parameters are a creation time range (both ends inclusive), then an
   * id range (end exclusive).
   */
  scanDocuments(tableNumber: number, order: Order, limit: number): Database.Statement | null {
    const name = `documents_${tableNumber}`;
    if (!this.names.has(name)) return null;
    return this.scan(`${name} ${order} ${limit}`, () => {
      return `SELECT id, value FROM ${name} WHERE created >= ? AND created <= ? AND id >= ? AND id < ?
        ORDER BY created ${order} LIMIT ${limit}`;
    });
  }

  /**
   * Returns the statement that scans an index. Its parameters are the start key (inclusive) and the end key
   * (exclusive).
   */
  scanIndex(indexId: number, tableNumber: number, order: Order, limit: number): Database.Statement | null {
    const name = `index_${indexId}`;
    if (!this.names.has(name)) return null;
    return this.scan(`${name} ${order} ${limit}`, () => {
      return `SELECT k.key, d.value FROM ${name} k CROSS JOIN documents_${tableNumber} d ON d.created = k.created
        WHERE k.key >= ? AND k.key < ? ORDER BY k.key ${order} LIMIT ${limit}`;
    });
  }

  /** Clears the cached statements. Call after a rollback or a drop, because trees may no longer exist. */
  clearCache(): void {
    this.documentTrees.clear();
    this.indexTrees.clear();
    this.scans.clear();
    this.names = namesIn(this.db);
  }

  /**
   * Returns a cached scan statement. The row limit is written into the SQL. With the limit as a parameter, SQLite plans
   * for any number of rows, and the scan takes three times as long (15 µs instead of 4.5 µs for two rows).
   */
  private scan(key: string, sql: () => string): Database.Statement {
    let found = this.scans.get(key);
    if (found === undefined) {
      if (this.scans.size >= SCANS_MAX) this.scans.clear();
      this.scans.set(key, (found = this.db.prepare(sql()).raw()));
    }
    return found;
  }

  private makeDocuments(tableNumber: number): number {
    this.make(
      `documents_${tableNumber}`,
      "(created INTEGER PRIMARY KEY, id BLOB NOT NULL, value TEXT NOT NULL)",
    );
    return tableNumber;
  }

  private makeIndex(indexId: number): number {
    this.make(`index_${indexId}`, "(key BLOB PRIMARY KEY, created INTEGER NOT NULL) WITHOUT ROWID");
    return indexId;
  }

  private make(name: string, columns: string): void {
    this.db.exec(`CREATE TABLE ${name} ${columns}`);
    this.names.add(name);
  }
}

function namesIn(db: Database.Database): Set<string> {
  return new Set(db.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").pluck().all() as string[]);
}
