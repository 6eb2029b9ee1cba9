/**
 * A fast `ctx.db` that avoids syscalls and JSON serialization. It handles valid calls on tables that have a validator.
 * Any other call falls back to the Convex library's own `ctx.db` before anything has changed, so the library handles
 * all errors and unusual values.
 */
import type { TableInfo } from "../catalog.ts";
import type { Invocation } from "../invocation.ts";
import { StoredDocument } from "../stored-document.ts";
import type { Transaction } from "../transaction.ts";
import { decodeId } from "../values/doc-id.ts";
import type { JsonObject } from "../values/json.ts";
import type { Library, LibraryDb } from "./library.ts";
import { DirectQueryInitializer } from "./query.ts";

/**
 * A document whose JSON is at most this long skips the size check. Convex measures size differently from JSON length,
 * but such a short document cannot exceed Convex's limit.
 */
const DOCUMENT_CHARS_MAX = 100_000;

/** Returned to signal that the call must fall back to the Convex library. */
const FALLBACK = Symbol("unserved");

export class DirectReader {
  readonly tx: Transaction;
  readonly invocation: Invocation;
  readonly libraryDb: LibraryDb;
  private readonly library: Library;

  constructor(invocation: Invocation, libraryDb: LibraryDb, library: Library) {
    this.invocation = invocation;
    this.libraryDb = libraryDb;
    this.library = library;
    this.tx = invocation.tx!;
  }

  /** Builds the `ctx.db` object for a function. As in the Convex library, its methods work without `this`. */
  expose(): object {
    const { system, table } = this.libraryDb;
    return {
      get: (id: unknown, other: unknown) => this.get(id, other),
      query: (name: unknown) => this.query(name),
      normalizeId: (name: unknown, id: unknown) => this.normalizeId(name, id),
      system,
      table,
    };
  }

  query(name: unknown): unknown {
    const table = this.tableNamed(name);
    return table === null ? this.libraryDb.query(name) : new DirectQueryInitializer(this, table);
  }

  normalizeId(name: unknown, id: unknown): unknown {
    const place = this.invocation.isFinished ? null : this.placeOf(id);
    return place !== null && place.table.name === name ? id : this.libraryDb.normalizeId(name, id);
  }

  get(id: unknown, other?: unknown): Promise<unknown> {
    const place = other === undefined ? this.placeOf(id) : null;
    const served =
      place &&
      this.serve(() => {
        const document = this.tx.get(place.table, place.internalId);
        return document && this.copyOf(place.table, document);
      });
    return served ?? this.libraryDb.get(id, other);
  }

  /** Returns a copy of a stored document, which the calling function may safely modify. */
  copyOf(table: TableInfo, document: StoredDocument): JsonObject {
    const { value } = document;
    return document.isPlain ? table.codec!().copy(value) : (this.library.decode(value) as JsonObject);
  }

  /**
   * Runs `work` like a syscall that completes immediately. Returns null if the call must fall back to the Convex
   * library.
   */
  serve(work: () => unknown): Promise<unknown> | null {
    const { invocation } = this;
    const { host, syscallLatencyMs, executor } = invocation.runtime;
    if (
      invocation.isFinished ||
      invocation.tail !== null ||
      syscallLatencyMs() > 0 ||
      executor.mustYield(this.tx)
    )
      return null;
    const startedMs = host.elapsedMs();
    try {
      const result = work();
      return result === FALLBACK ? null : Promise.resolve(result);
    } catch (error) {
      invocation.hasFailedSyscall = true;
      return Promise.reject(this.library.rethrown(error as Error));
    } finally {
      invocation.syscallMs += host.elapsedMs() - startedMs;
    }
  }

  protected tableNamed(name: unknown): TableInfo | null {
    const table = typeof name === "string" ? this.invocation.runtime.catalog.find(name) : null;
    return table?.codec ? table : null;
  }

  protected placeOf(id: unknown): { table: TableInfo; internalId: string } | null {
    const decoded = typeof id === "string" ? decodeId(id) : null;
    if (decoded === null) return null;
    const table = this.invocation.runtime.catalog.findByNumber(decoded.tableNumber);
    return table?.codec ? { table, internalId: decoded.internal } : null;
  }
}

export class DirectWriter extends DirectReader {
  override expose(): object {
    const { system, table, vars } = this.libraryDb;
    return {
      get: (id: unknown, other: unknown) => this.get(id, other),
      query: (name: unknown) => this.query(name),
      normalizeId: (name: unknown, id: unknown) => this.normalizeId(name, id),
      system,
      insert: (name: unknown, value: unknown) => this.insert(name, value),
      patch: (id: unknown, value: unknown, other: unknown) => this.patch(id, value, other),
      replace: (id: unknown, value: unknown, other: unknown) => this.replace(id, value, other),
      delete: (id: unknown, other: unknown) => this.delete(id, other),
      table,
      vars,
    };
  }

  insert(name: unknown, value: unknown): Promise<unknown> {
    const table = this.tableNamed(name);
    const served =
      table &&
      this.serve(() => {
        const fields = this.encode(table, value);
        if (fields === undefined || !hasSystemFieldsOf(value, {})) return FALLBACK;
        const { id, internalId, creationTimeMs } = this.tx.newId(table);
        fields["_creationTime"] = creationTimeMs;
        fields["_id"] = id;
        this.write(table, internalId, null, fields);
        return id;
      });
    return served ?? this.libraryDb.insert(name, value);
  }

  patch(id: unknown, value: unknown, other?: unknown): Promise<unknown> {
    const merge = (table: TableInfo, before: StoredDocument): unknown =>
      Object.assign(this.copyOf(table, before), value);
    const served = other === undefined && isSimplePatch(value) ? this.change(id, merge) : null;
    return served ?? this.libraryDb.patch(id, value, other);
  }

  replace(id: unknown, value: unknown, other?: unknown): Promise<unknown> {
    return (
      (other === undefined ? this.change(id, () => value) : null) ?? this.libraryDb.replace(id, value, other)
    );
  }

  delete(id: unknown, other?: unknown): Promise<unknown> {
    return (other === undefined ? this.change(id, null) : null) ?? this.libraryDb.delete(id, other);
  }

  /** Replaces a document with the result of `next`, or deletes the document if `next` is null. */
  private change(
    id: unknown,
    next: ((table: TableInfo, before: StoredDocument) => unknown) | null,
  ): Promise<unknown> | null {
    const place = this.placeOf(id);
    if (place === null) return null;
    const { table, internalId } = place;
    return this.serve(() => {
      // Use `peek`, which does not record the read yet. If the call falls back to the Convex library, the library
      // records the read, and it must not count twice.
      const before = this.tx.peek(table, internalId);
      if (before === null) return FALLBACK;
      const value = next?.(table, before);
      const fields = next === null ? null : this.encode(table, value);
      if (fields === undefined || (fields !== null && !hasSystemFieldsOf(value, before.value)))
        return FALLBACK;
      this.tx.recordGet(table, internalId, before);
      if (fields !== null) {
        fields["_creationTime"] = before.value["_creationTime"]!;
        fields["_id"] = before.value["_id"]!;
      }
      return this.write(table, internalId, before, fields);
    });
  }

  private encode(table: TableInfo, value: unknown): JsonObject | undefined {
    return table.codec!().encode(value, this.invocation.runtime.catalog.tableNameOf) as
      | JsonObject
      | undefined;
  }

  private write(
    table: TableInfo,
    internalId: string,
    before: StoredDocument | null,
    fields: JsonObject | null,
  ): void {
    const after = fields && StoredDocument.of(fields);
    this.tx.write(
      table,
      internalId,
      before,
      after,
      after === null || after.json.length <= DOCUMENT_CHARS_MAX,
    );
  }
}

/** Whether each of `value`'s system fields (`_id` and `_creationTime`) is either absent or equal to that of `document`. */
function hasSystemFieldsOf(value: unknown, document: JsonObject): boolean {
  const { _id, _creationTime } = value as Partial<JsonObject>;
  return (
    (_id === undefined || _id === document["_id"]) &&
    (_creationTime === undefined || _creationTime === document["_creationTime"])
  );
}

const SIMPLE_FIELD_NAME = /^[A-Za-z]\w{0,63}$/;

/**
 * Whether a patch is simple enough to apply without the Convex library. The names of removed fields are checked here,
 * because the validator sees only the patched document, which lacks them.
 */
function isSimplePatch(value: unknown): boolean {
  if (typeof value !== "object" || value === null || Object.getPrototypeOf(value) !== Object.prototype)
    return false;
  for (const name in value) {
    const isRemoved = (value as Record<string, unknown>)[name] === undefined;
    if (isRemoved ? !SIMPLE_FIELD_NAME.test(name) : name === "__proto__") return false;
  }
  return true;
}
