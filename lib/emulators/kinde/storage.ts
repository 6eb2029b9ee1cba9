/**
 * All access to the emulator's SQLite file goes through this module. It defines the tables and runs statements, but has
 * no business logic. A commit is on disk before the response is sent, so acknowledged writes survive a crash.
 */
import { closeSync, openSync, writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { makeCommitsDurable } from "../../shared/durable-commits.ts";
import { restrictDatabaseToOwner, PRIVATE_FILE_MODE } from "../../shared/private-files.ts";

/** "KEMU" in ASCII. It identifies the emulator's files, so that another program's database is never written to. */
const APPLICATION_ID = 0x4b454d55;
const FORMAT_VERSION = 3;

/**
 * The tables of file format 1. They are written by keys.ts, users.ts, sessions.ts (codes, sessions, refresh tokens and
 * revoked tokens), billing.ts, portal.ts, meters.ts and changes.ts.
 */
const FIRST_TABLES = `
  CREATE TABLE signing_keys (kid TEXT PRIMARY KEY, private_pem TEXT NOT NULL, made_at_ms INTEGER NOT NULL,
    state TEXT NOT NULL);
  CREATE TABLE users (id TEXT PRIMARY KEY, email TEXT NOT NULL UNIQUE COLLATE NOCASE, given_name TEXT NOT NULL,
    family_name TEXT NOT NULL, permissions TEXT NOT NULL, customer_id TEXT NOT NULL UNIQUE,
    signed_up_at_ms INTEGER NOT NULL, seq INTEGER NOT NULL UNIQUE);
  CREATE TABLE codes (hash TEXT PRIMARY KEY, grant_json TEXT NOT NULL, expires_at_ms INTEGER NOT NULL,
    used INTEGER NOT NULL DEFAULT 0);
  CREATE TABLE sessions (id TEXT PRIMARY KEY, grant_json TEXT NOT NULL, access_claims TEXT,
    revoked INTEGER NOT NULL DEFAULT 0);
  CREATE TABLE refresh_tokens (hash TEXT PRIMARY KEY, session_id TEXT NOT NULL, expires_at_ms INTEGER NOT NULL,
    replaced_at_ms INTEGER);
  CREATE INDEX refresh_tokens_by_expiry ON refresh_tokens (expires_at_ms);
  CREATE TABLE revoked_tokens (jti TEXT PRIMARY KEY);
  CREATE TABLE agreements (id TEXT PRIMARY KEY, customer_id TEXT NOT NULL, plan_key TEXT NOT NULL,
    started_at_ms INTEGER NOT NULL, ended_at_ms INTEGER, seq INTEGER NOT NULL UNIQUE);
  CREATE INDEX agreements_by_customer ON agreements (customer_id, seq);
  CREATE TABLE portal_links (hash TEXT PRIMARY KEY, user_id TEXT NOT NULL, return_url TEXT NOT NULL,
    expires_at_ms INTEGER NOT NULL);
  CREATE TABLE meter_records (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE,
    agreement_id TEXT NOT NULL, feature_key TEXT NOT NULL, value TEXT NOT NULL, type TEXT NOT NULL,
    used_at_ms INTEGER NOT NULL, made_at_ms INTEGER NOT NULL, cycle_start_ms INTEGER NOT NULL, total_after INTEGER);
  CREATE INDEX meter_records_by_cycle ON meter_records (agreement_id, feature_key, cycle_start_ms, seq);
  CREATE TABLE changes (seq INTEGER PRIMARY KEY AUTOINCREMENT, at_ms INTEGER NOT NULL, kind TEXT NOT NULL,
    body TEXT NOT NULL);
`;

/**
 * The tables that file format 2 added. They are written by webhooks-clock.ts, webhooks-endpoints.ts, webhooks-outbox.ts
 * (events and new deliveries) and webhooks-deliveries.ts (attempts and updates to deliveries). A column with `clock` in
 * its name holds a time on the `DeliveryClock`, the adjustable-speed clock that schedules attempts.
 */
const WEBHOOK_TABLES = `
  CREATE TABLE webhook_clock (id INTEGER PRIMARY KEY, wall_ms INTEGER NOT NULL, clock_ms INTEGER NOT NULL,
    scale REAL NOT NULL);
  CREATE TABLE webhook_endpoints (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, name TEXT NOT NULL,
    description TEXT NOT NULL, url TEXT NOT NULL, event_types TEXT, is_default INTEGER NOT NULL,
    made_at_ms INTEGER NOT NULL, failing_since_clock_ms INTEGER, disabled_at_ms INTEGER, disabled_reason TEXT);
  CREATE TABLE webhook_events (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, type TEXT NOT NULL,
    user_id TEXT NOT NULL, at_ms INTEGER NOT NULL, at_ns INTEGER NOT NULL, claims TEXT NOT NULL,
    made_at_ms INTEGER NOT NULL);
  CREATE INDEX webhook_events_by_age ON webhook_events (made_at_ms);
  CREATE TABLE webhook_deliveries (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE,
    endpoint_id TEXT NOT NULL, event_id TEXT NOT NULL, status TEXT NOT NULL, attempts_made INTEGER NOT NULL DEFAULT 0,
    next_attempt_clock_ms INTEGER NOT NULL, faults TEXT, finished_at_ms INTEGER, UNIQUE (event_id, endpoint_id));
  CREATE INDEX webhook_deliveries_due ON webhook_deliveries (endpoint_id, status, next_attempt_clock_ms);
  CREATE INDEX webhook_deliveries_by_age ON webhook_deliveries (finished_at_ms);
  CREATE TABLE webhook_attempts (seq INTEGER PRIMARY KEY AUTOINCREMENT, delivery_id TEXT NOT NULL, at_ms INTEGER NOT NULL,
    duration_ms INTEGER NOT NULL, status INTEGER, failure TEXT, faults TEXT NOT NULL);
  CREATE INDEX webhook_attempts_by_delivery ON webhook_attempts (delivery_id, seq);
`;

/** The tables that file format 3 added. They are written by organizations.ts. */
const ORGANIZATION_TABLES = `
CREATE TABLE organizations (code TEXT PRIMARY KEY, name TEXT NOT NULL, customer_id TEXT NOT NULL UNIQUE);
CREATE TABLE organization_members (user_id TEXT PRIMARY KEY, org_code TEXT NOT NULL, manages_billing INTEGER NOT NULL);
`;

type Value = string | number | null;

/** The state file cannot be used. The message is one line. */
export class StateFileError extends Error {
  readonly code = "state_file_unusable";
  override readonly name = "StateFileError";
}

export class Storage {
  private readonly statements = new Map<string, Database.Statement>();
  private readonly db: Database.Database;

  private constructor(db: Database.Database) {
    this.db = db;
  }

  /** Opens or creates the state file. Throws `StateFileError` if the file is in use or does not belong to the emulator. */
  static open(file: string): Storage {
    let db: Database.Database | null = null;
    try {
      closeSync(openSync(file, "a", PRIVATE_FILE_MODE));
      db = new Database(file, { timeout: 0 });
      db.pragma("locking_mode = EXCLUSIVE");
      db.exec("BEGIN IMMEDIATE");
      const isNew = db.prepare("SELECT count(*) AS n FROM sqlite_schema").pluck().get() === 0;
      const version = isNew ? 0 : formatOf(db, file);
      if (version < 1) db.exec(FIRST_TABLES);
      if (version < 2) db.exec(WEBHOOK_TABLES);
      if (version < 3) db.exec(ORGANIZATION_TABLES);
      if (version < FORMAT_VERSION) {
        db.pragma(`application_id = ${APPLICATION_ID}`);
        db.pragma(`user_version = ${FORMAT_VERSION}`);
      }
      db.exec("COMMIT");
      // Make the file private, because it holds the signing key. Do so before enabling the write-ahead log, which
      // inherits the file's permissions.
      restrictDatabaseToOwner(file);
      db.pragma("journal_mode = WAL");
      makeCommitsDurable(db);
      return new Storage(db);
    } catch (error) {
      db?.close();
      throw error instanceof StateFileError ? error : toStateFileError(error, file);
    }
  }

  /**
   * Returns the first row, or null. The row is not validated, so the caller must keep `Row` in line with the SQL's
   * columns.
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters
  get<Row>(sql: string, ...values: Value[]): Row | null {
    return (this.prepared(sql).get(...values) as Row | undefined) ?? null;
  }

  all<Row>(sql: string, ...values: Value[]): Row[] {
    return this.prepared(sql).all(...values) as Row[];
  }

  /** Returns how many rows changed. */
  run(sql: string, ...values: Value[]): number {
    return this.prepared(sql).run(...values).changes;
  }

  /** Runs `work` in a transaction, which is rolled back if `work` throws. */
  transaction<Result>(work: () => Result): Result {
    return this.db.transaction(work).immediate();
  }

  /**
   * Copies the current database into a new file. SQLite's other backup methods do not work inside a transaction, and
   * every request runs in a transaction. The database is small, so it is serialized in memory instead. Throws
   * `StateFileError` if the file cannot be written.
   */
  copyTo(file: string): void {
    try {
      writeFileSync(file, this.db.serialize(), { mode: 0o600, flag: "wx", flush: true });
    } catch (error) {
      throw toStateFileError(error, file);
    }
  }

  close(): void {
    this.db.close();
  }

  /** Returns a cached prepared statement. The SQL strings are constants, so the cache stays small. */
  private prepared(sql: string): Database.Statement {
    let statement = this.statements.get(sql);
    if (statement === undefined) this.statements.set(sql, (statement = this.db.prepare(sql)));
    return statement;
  }
}

function formatOf(db: Database.Database, file: string): number {
  const version = Number(db.pragma("user_version", { simple: true }));
  if (
    db.pragma("application_id", { simple: true }) !== APPLICATION_ID ||
    version < 1 ||
    version > FORMAT_VERSION
  ) {
    throw new StateFileError(`${file} is not an emulator state file; it was not modified.`);
  }
  return version;
}

function toStateFileError(error: unknown, file: string): StateFileError {
  const { code } = error as { code?: unknown };
  const because = { cause: error };
  if (typeof code === "string" && /^SQLITE_(BUSY|LOCKED)/.test(code)) {
    return new StateFileError(`${file} is in use by another process.`, because);
  }
  if (code === "SQLITE_NOTADB" || code === "SQLITE_CORRUPT") {
    return new StateFileError(`${file} is damaged or not a database; it was not modified.`, because);
  }
  const text = error instanceof Error ? error.message : String(error);
  return new StateFileError(`${file} cannot be opened: ${text}.`, because);
}
