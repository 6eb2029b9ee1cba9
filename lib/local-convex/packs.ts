import type Database from "better-sqlite3";
import { LRUCache } from "lru-cache";
import { deflateSync, inflateSync } from "node:zlib";
import { StorageError } from "./errors.ts";

/*
 * Compresses neighbouring rows of an append-only table together, in a "pack", because they repeat their field names and
 * most values. A packed row keeps its place in the table, but its text is replaced by a reference: "<pack>:<line>".
 * Packs were added in file format 3.
 */

/**
 * The tables whose rows are stored in compressed groups, called packs. They are listed here because a Convex schema
 * cannot mark a table as append-only. Packing any table is safe, but changing a packed row is slow.
 */
export const PACKED_TABLES: ReadonlySet<string> = new Set(["entries"]);

/**
 * The number of rows that are compressed together in one pack. More rows would compress slightly better, but reading
 * one row decompresses the whole pack.
 */
export const ROWS_PER_PACK = 32;
const CACHED_CHARS_MAX = 8 * 1024 * 1024;

export const CREATE_PACKS_TABLE_SQL =
  "CREATE TABLE IF NOT EXISTS packs (id INTEGER PRIMARY KEY AUTOINCREMENT, data BLOB NOT NULL)";

/** Whether a stored value is a pack reference. An unpacked document is a JSON object, so it starts with "{". */
export const isPackReference = (stored: string): boolean => !stored.startsWith("{");

export class DocumentPacks {
  private readonly cache = new LRUCache<number, string[]>({ maxSize: CACHED_CHARS_MAX });
  private readonly statements: Record<"insert" | "select" | "delete", Database.Statement>;
  private readonly db: Database.Database;

  constructor(db: Database.Database) {
    this.db = db;
    this.statements = {
      insert: db.prepare("INSERT INTO packs (data) VALUES (?)"),
      select: db.prepare("SELECT data FROM packs WHERE id = ?").pluck(),
      delete: db.prepare("DELETE FROM packs WHERE id = ?"),
    };
  }

  /** Stores documents together and returns a reference for each. */
  add(texts: readonly string[]): string[] {
    const { lastInsertRowid } = this.statements.insert.run(
      deflateSync(texts.join("\n"), { level: 1, memLevel: 5 }),
    );
    return texts.map((_, line) => `${lastInsertRowid}:${line}`);
  }

  /** Returns the document's JSON for a stored value, whether or not it is packed. */
  resolve(stored: string): string {
    if (!isPackReference(stored)) return stored;
    return this.lines(Number.parseInt(stored))[Number(stored.slice(stored.indexOf(":") + 1))]!;
  }

  /** Deletes the pack that a reference points to, and returns all of the pack's documents. */
  remove(reference: string): string[] {
    const id = Number.parseInt(reference);
    const lines = this.lines(id);
    this.statements.delete.run(id);
    this.cache.delete(id);
    return lines;
  }

  /** Clears the cache. Call after a rollback, because pack ids may then be reused. */
  clearCache(): void {
    this.cache.clear();
  }

  private lines(id: number): string[] {
    const cached = this.cache.get(id);
    if (cached !== undefined) return cached;
    const data = this.statements.select.get(id) as Buffer;
    try {
      const text = inflateSync(data).toString();
      const lines = text.split("\n");
      this.cache.set(id, lines, { size: text.length });
      return lines;
    } catch (cause) {
      throw new StorageError("corrupt", `${this.db.name} is damaged: pack ${id} cannot be read.`, { cause });
    }
  }
}
