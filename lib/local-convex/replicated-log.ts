/**
 * Decides when SQLite's write-ahead log may be reset while Litestream replicates it.
 *
 * Litestream 0.5.10 can corrupt the replica in two ways. It copies the log and then checkpoints it without blocking
 * writers, so a commit between those steps never reaches the replica. It also checkpoints while a snapshot is still
 * reading the log. This module therefore pins the log with an open read transaction, which stops those checkpoints from
 * resetting the log. The pin is released only while the engine is paused and Litestream has copied everything.
 */
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { makeCheckpointsDurable } from "../shared/durable-commits.ts";
import { SECOND_MS } from "../shared/durations.ts";
import { beginSnapshot, CHECKPOINT_PAGES } from "./database-file.ts";
import { callLitestream } from "./litestream-control.ts";

const CHECK_EVERY_MS = 50;
const RETRY_MS = SECOND_MS;
/** The timeout for each call to Litestream. One pause of the engine makes at most three calls. */
const CALL_TIMEOUT_MS = SECOND_MS;
/**
 * The size in pages (64 MiB) at which the engine empties the log even though Litestream has not copied it, as when
 * Litestream is not running. Litestream later uploads a full copy of the database.
 */
const UNREPLICATED_PAGES_MAX = 4 * CHECKPOINT_PAGES;

export interface ReplicatedLogOptions {
  readonly file: string;
  /** Litestream's control socket. */
  readonly socket: string;
  /** Runs `work` while no transaction is open. */
  readonly whilePaused: <T>(work: () => Promise<T>) => Promise<T>;
  readonly onFailure: (cause: unknown) => void;
}

export class ReplicatedLog {
  private readonly pin: Database.Database;
  /** The connection that runs checkpoints. It stays outside any transaction, as a checkpoint requires. */
  private readonly log: Database.Database;
  private readonly running: Promise<void>;
  private isClosing = false;
  private isPinned = false;
  private readonly options: ReplicatedLogOptions;

  constructor(options: ReplicatedLogOptions) {
    this.options = options;
    this.pin = new Database(options.file, { readonly: true });
    this.log = new Database(options.file, { timeout: 0, fileMustExist: true });
    makeCheckpointsDurable(this.log);
    this.pinLog();
    this.running = this.run().catch(options.onFailure);
  }

  async close(): Promise<void> {
    this.isClosing = true;
    await this.running;
    // Request a final sync. Litestream opens the database only a second after it starts, and would upload nothing if it
    // were stopped within that second.
    await this.call("/sync", { path: this.options.file });
    this.pin.close();
    this.log.close();
  }

  private async run(): Promise<void> {
    let retryAtMs = 0;
    while (!this.isClosing) {
      try {
        if (!this.isPinned) this.pinLog();
        if (performance.now() >= retryAtMs && this.pages() >= CHECKPOINT_PAGES) {
          await this.restartLog();
          if (this.pages() >= CHECKPOINT_PAGES) retryAtMs = performance.now() + RETRY_MS;
        }
      } catch (error) {
        // Ignore SQLITE_BUSY. Another process can hold a lock, such as during recovery after Litestream was killed, and
        // that must not stop the engine.
        if (!(error instanceof Database.SqliteError && error.code.startsWith("SQLITE_BUSY"))) throw error;
      }
      await sleep(CHECK_EVERY_MS);
    }
  }

  private pages(): number {
    return (this.log.pragma("wal_checkpoint(NOOP)") as [{ log: number }])[0].log;
  }

  private async restartLog(): Promise<void> {
    const { file, whilePaused } = this.options;
    const sync = (): Promise<string | null> => this.call("/sync", { path: file });
    if (await this.isSnapshotting()) return;
    const isReady = await this.waitUntilIdle();
    if (!isReady && this.pages() < UNREPLICATED_PAGES_MAX) return;
    await whilePaused(async () => {
      const isCopied = isReady && (await sync()) !== null;
      // End the pause after one timeout. A second would exceed the time that requests may wait in the web server's queue.
      if (!isCopied && this.pages() < UNREPLICATED_PAGES_MAX) return;
      // Do not reset the write-ahead log while Litestream is taking a snapshot. An overloaded Litestream may not report
      // its state. In that case, assume that a snapshot is in progress until the log reaches its size limit.
      if (isReady && ((await this.isSnapshotting()) ?? this.pages() < UNREPLICATED_PAGES_MAX)) return;
      // Sync again with the log unpinned. Litestream checkpoints at the end of this sync, because it is configured with
      // the same page threshold as the engine.
      if (isCopied) await this.unpinned(sync);
      // Litestream has not copied the log, and the log is too large, so empty it here. TRUNCATE is safe: it does
      // nothing while Litestream holds its read lock, and it leaves no old frames that could mislead Litestream later.
      else await this.unpinned(() => this.log.pragma("wal_checkpoint(TRUNCATE)"));
    });
  }

  /**
   * Waits for Litestream to become idle, and returns false on timeout. The engine must not pause while Litestream is
   * busy, for example with a full copy.
   */
  private async waitUntilIdle(): Promise<boolean> {
    // Two calls cover all releases. Up to Litestream 0.5.12, `/list` waits for a running sync to finish. Later releases
    // report a running sync at `/debug/sync-status`, which 0.5.10 lacks.
    if ((await this.call("/list")) === null) return false;
    const untilMs = performance.now() + CALL_TIMEOUT_MS;
    while (/"active":\s*true/.test((await this.call("/debug/sync-status")) ?? "")) {
      if (performance.now() >= untilMs) return false;
      await sleep(CHECK_EVERY_MS);
    }
    return true;
  }

  private async unpinned(work: () => unknown): Promise<void> {
    this.pin.exec("ROLLBACK");
    this.isPinned = false;
    try {
      await work();
    } finally {
      this.pinLog();
    }
  }

  /**
   * Pins the log with a read transaction. An earlier attempt that hit SQLITE_BUSY leaves a transaction without a
   * snapshot, so that is rolled back first.
   */
  private pinLog(): void {
    if (this.pin.inTransaction) this.pin.exec("ROLLBACK");
    beginSnapshot(this.pin);
    this.isPinned = true;
  }

  /**
   * Whether Litestream is taking a snapshot. Only Litestream's stack traces reveal this. Undefined if Litestream does
   * not respond.
   */
  private async isSnapshotting(): Promise<boolean | undefined> {
    return (await this.call("/debug/pprof/goroutine?debug=1"))?.includes("(*DB).Snapshot");
  }

  private call(path: string, body?: object): Promise<string | null> {
    return callLitestream(this.options.socket, path, { body, timeoutMs: CALL_TIMEOUT_MS });
  }
}
