// Decides whether this release may open data that a newer release wrote. If this release cannot read a derived table,
// which the functions can rebuild, the table is emptied. Any other unknown field, table or scheduled function stops the
// engine from opening the data, because it might affect a billed amount.
import { hash } from "node:crypto";
import type { FunctionsBuild } from "./bundle.ts";
import type { Catalog, SchemaMismatchedTable } from "./catalog.ts";
import { StorageError } from "./errors.ts";
import { displayPath, type LoadedModules } from "./modules.ts";
import { storedPendingJobs } from "./scheduled-jobs.ts";
import type { Storage } from "./storage.ts";

/**
 * The description that a release stores about itself, so that older releases can check its data. Fields may be added,
 * but not changed.
 */
export interface Release {
  readonly version: string;
  /** Groups of tables that the functions rebuild when the whole group is empty. */
  readonly derivedTables: readonly (readonly string[])[];
  /**
   * A regular expression for the names of scheduled functions that are safe to drop. They are safe because a cron job
   * picks up their work again.
   */
  readonly droppableFunctions: string;
}

interface StoredRelease extends Release {
  /** Distinguishes different builds of the same version. */
  readonly functionsHash: string;
}

const META_NAME = "release";

export class RollbackGuard {
  readonly #own: StoredRelease;
  /**
   * The release that last opened the data. It is set only if that release is newer than this one, or is another build
   * of the same version.
   */
  readonly #newer: StoredRelease | null;
  readonly #emptied = new Set<string>();
  private readonly storage: Storage;

  constructor(storage: Storage, release: Release, { functions }: FunctionsBuild) {
    this.storage = storage;
    this.#own = { ...release, functionsHash: hash("sha256", functions.map(({ code }) => code).join("")) };
    const last = JSON.parse(storage.getMeta(META_NAME) ?? "null") as StoredRelease | null;
    const mayBeNewer =
      last !== null &&
      last.functionsHash !== this.#own.functionsHash &&
      last.version.localeCompare(release.version, "en", { numeric: true }) >= 0;
    this.#newer = mayBeNewer ? last : null;
  }

  /**
   * Returns the `tablesToEmpty` callback for `Catalog.apply`, or undefined if the data is not from a newer release.
   * @throws StorageError if the data has scheduled work that this release would lose
   */
  check(
    catalog: Catalog,
    modules: LoadedModules,
  ): ((unreadable: SchemaMismatchedTable) => string[]) | undefined {
    const newer = this.#newer;
    if (newer === null) return undefined;
    const droppable = new RegExp(newer.droppableFunctions);
    for (const { name, args } of storedPendingJobs(this.storage, catalog)) {
      const canRun = modules.functions.get(name)?.checkArgs(args, catalog.tableNameOf) === null;
      if (!canRun && !droppable.test(displayPath(name)))
        throw this.#refusal(newer, "_scheduled_functions", `It has a pending call of ${displayPath(name)}.`);
    }
    const known = new Set(modules.schema?.tables.map(({ tableName }) => tableName));
    return (unreadable) => this.#tablesToEmpty(newer, known, unreadable);
  }

  /** Stores this release's description and reports any emptied tables. Call after the schema has been applied. */
  record(report: (text: string) => void): void {
    if (this.#emptied.size > 0)
      report(
        `rebuilding tables that Holdfast ${this.#newer?.version} derived: ${[...this.#emptied].join(", ")}`,
      );
    const text = JSON.stringify(this.#own);
    if (this.storage.getMeta(META_NAME) !== text) this.storage.setMeta(META_NAME, text);
  }

  /**
   * Returns the unreadable table, and every table that is in the same `derivedTables` group in either release. Throws
   * if either release cannot rebuild one of those tables and needs its data.
   */
  #tablesToEmpty(
    newer: Release,
    known: ReadonlySet<string>,
    { table, reason }: SchemaMismatchedTable,
  ): string[] {
    const tables = new Set([table]);
    const groups = [...newer.derivedTables, ...this.#own.derivedTables];
    for (const name of tables)
      for (const group of groups) if (group.includes(name)) for (const other of group) tables.add(other);
    const isDerived = (name: string): boolean =>
      newer.derivedTables.flat().includes(name) &&
      (!known.has(name) || this.#own.derivedTables.flat().includes(name));
    if (![...tables].every(isDerived)) throw this.#refusal(newer, table, reason);
    for (const name of tables) this.#emptied.add(name);
    return [...tables];
  }

  #refusal({ version }: Release, table: string, reason: string): StorageError {
    const writer =
      version === this.#own.version ? `another build of Holdfast ${version}` : `Holdfast ${version}`;
    // Keep only the summary and the path. The rest of a validator's message quotes the document, which can contain
    // secrets.
    const cause = reason.split("\n").filter((line, index) => index === 0 || line.startsWith("Path: "));
    return new StorageError(
      "wrong_version",
      `${this.storage.file} was written by ${writer}, and this version (${this.#own.version}) cannot read its table "${table}" ` +
        `(${cause.join(" ")}). Ignoring that could change a bill, so nothing was changed. Start ${writer} again, or run ` +
        "holdfast restore --replace with a backup from before the update, which loses the usage since then.",
    );
  }
}
