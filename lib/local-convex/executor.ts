/**
 * Runs up to `concurrency` transactions at a time, each in its own slot. The default is 1, so transactions never
 * conflict. Commits are grouped to share one disk flush, and results are returned only after the flush. A query also
 * takes a slot, and its result waits for the flush of any commit that it may have read.
 */
import { AsyncResource } from "node:async_hooks";
import { backoffMs } from "../shared/backoff.ts";
import { ConflictError, RequestError, type StorageError } from "./errors.ts";
import { CommitLog } from "./commit-log.ts";
import { GroupCommit } from "./group-commit.ts";
import { nextTurn, sleep, type EngineHost } from "./host.ts";
import type { WrittenKeys } from "./read-set.ts";
import type { Storage } from "./storage.ts";
import type { Transaction } from "./transaction.ts";

/**
 * After running this long, the executor yields to the event loop so that sockets and timers are served. Node accepts
 * only one new connection per event loop turn, so a long turn keeps new callers waiting.
 */
const SLICE_MS = 2;
/**
 * The maximum time for which a long query keeps yielding to other transactions. The limit is needed because the query's
 * snapshot must keep the old version of every row that those transactions change.
 */
const SLICED_MS_MAX = 1_000;
/** As on Convex, a mutation that has a waiting caller is retried up to four times after a conflict. */
export const CALL_RETRIES_MAX = 4;
/**
 * The maximum time from a mutation's start to its commit. An older mutation is rerun, which can happen if the machine
 * slept or the clock changed. A mutation's new rows are dated at its start, so a late commit could otherwise add a row
 * among rows that are over a minute old and have already been read.
 */
const AGE_MS_MAX = 30_000;
/** The delay before retrying the write lock, which Litestream holds for a few milliseconds at a time. */
const LOCK_RETRY_MS = 1;
const BACKOFF_FIRST_MS = 100;
const BACKOFF_MAX_MS = 2_000;

export interface ExecutorOptions {
  concurrency: number;
  host: EngineHost;
  storage: Storage;
  beginTransaction: () => Transaction;
  /** The current time in milliseconds, possibly fractional. */
  nowMs: () => number;
  random: () => number;
  onCommit: (written: WrittenKeys) => void;
  /** Called when the database has failed and durability can no longer be guaranteed. */
  onFatal: (error: StorageError | Error) => void;
  /** For tests: return true to make a commit fail as if it had conflicted. */
  injectConflict?: () => boolean;
  /**
   * Simulates Convex's overhead for a mutation. Half of the delay comes before the mutation starts, and half before it
   * commits.
   */
  overheadMs?: () => number;
}

export interface CommitResult<T> {
  value: T;
  /** The commit timestamp in nanoseconds. For a read, the timestamp of its snapshot. */
  ts: bigint;
}

/** Runs one read transaction in an executor slot that the caller already holds. */
export type ReadTransactionRunner = <T>(work: (tx: Transaction) => Promise<T>) => Promise<T>;

/** Counters of the executor's work, which `Engine.counts` exposes. */
export interface ExecutorCounts {
  mutations: number;
  queries: number;
  conflicts: number;
  flushes: number;
}

interface Sliced {
  /** Null once the query has ended. */
  tx: Transaction | null;
  readonly untilMs: number;
  dueMs: number;
  yielding?: Promise<void>;
}

export class Executor {
  readonly log = new CommitLog();
  readonly counts: ExecutorCounts = { mutations: 0, queries: 0, conflicts: 0, flushes: 0 };
  private readonly queue: (() => Promise<void>)[] = [];
  private running = 0;
  private kicked = false;
  private readonly groups: GroupCommit;
  private lastTs: bigint;
  private failed: Error | null = null;
  private isPaused = false;
  private sliced: Sliced | null = null;
  private readonly outsideFunctions = new AsyncResource("executor");
  private readonly options: ExecutorOptions;

  constructor(options: ExecutorOptions) {
    this.options = options;
    const { host, storage, concurrency } = options;
    this.lastTs = BigInt(storage.getMeta("last_ts") ?? "0");
    this.groups = new GroupCommit({
      host,
      storage,
      hasWaitingWork: () => this.queue.length > 0 && !this.isPaused && concurrency === 1,
      beforeCommit: () => {
        storage.setMeta("last_ts", this.lastTs.toString());
        this.counts.flushes++;
        return this.lastTs;
      },
      onFailure: (cause) => this.fail(storage.toStorageError(cause)),
    });
  }

  /** The newest commit timestamp. It never decreases, even across restarts. */
  get timestamp(): bigint {
    return this.lastTs;
  }

  /**
   * Runs `work` as a mutation and commits it, retrying on conflict. Retries are unlimited by default, because no caller
   * would retry the engine's own writes, such as due times and job states.
   * @param retriesMax the number of retries before throwing RequestError(OptimisticConcurrencyControlFailure)
   */
  async mutation<T>(work: (tx: Transaction) => Promise<T>, retriesMax = Infinity): Promise<CommitResult<T>> {
    for (let retries = 0; ; retries++) {
      const outcome = await this.inSlot(() => this.attempt(work));
      if (!(outcome instanceof ConflictError)) {
        await outcome.durable;
        return { value: outcome.value, ts: outcome.ts };
      }
      this.counts.conflicts++;
      if (retries >= retriesMax)
        throw new RequestError(503, "OptimisticConcurrencyControlFailure", outcome.message);
      // As on Convex, wait a random time between zero and the backoff limit, without holding a slot.
      const { host, random } = this.options;
      await sleep(host, random() * backoffMs(retries + 1, BACKOFF_FIRST_MS, BACKOFF_MAX_MS));
    }
  }

  /** Runs `work` on a snapshot. Its writes, if any, are dropped. */
  query<T>(work: (tx: Transaction) => Promise<T>): Promise<CommitResult<T>> {
    return this.reads((read) => read(work));
  }

  /**
   * Like `query`, but waiting transactions can run between the query's reads, so a long query does not delay job
   * admissions. The query still sees one snapshot. Only one query at a time yields in this way.
   */
  slicedQuery<T>(work: (tx: Transaction) => Promise<T>): Promise<CommitResult<T>> {
    return this.query(async (tx) => {
      if (this.sliced !== null || this.options.concurrency > 1) return await work(tx);
      const nowMs = this.options.host.elapsedMs();
      const sliced: Sliced = { tx, dueMs: nowMs + SLICE_MS, untilMs: nowMs + SLICED_MS_MAX };
      this.sliced = sliced;
      try {
        return await work(tx);
      } finally {
        // A query that throws can leave a read pending. Keep the slot until the transactions that the query yielded to
        // have finished.
        sliced.tx = null;
        await sliced.yielding;
        this.sliced = null;
      }
    });
  }

  mustYield(tx: Transaction | null): boolean {
    return tx !== null && this.sliced?.tx === tx && this.options.host.elapsedMs() > this.sliced.dueMs;
  }

  /**
   * Pauses the current `slicedQuery` and runs the waiting transactions in its slot. The query then runs for at least as
   * long as those transactions took, before it yields again.
   */
  yieldSlot(): Promise<void> {
    const { host } = this.options;
    const sliced = this.sliced!;
    sliced.dueMs = Infinity;
    return (sliced.yielding = this.outsideFunctions.runInAsyncScope(async () => {
      await nextTurn(host);
      const startMs = host.elapsedMs();
      if (!this.isPaused) for (const job of this.queue.splice(0)) await job();
      const nowMs = host.elapsedMs();
      if (nowMs < sliced.untilMs) sliced.dueMs = nowMs + Math.max(SLICE_MS, nowMs - startMs);
    }));
  }

  /**
   * Runs several read transactions in one slot, yielding to the event loop between them. With a concurrency of 1, no
   * commit can come between the reads.
   */
  async reads<T>(work: (read: ReadTransactionRunner) => Promise<T>): Promise<CommitResult<T>> {
    const { value, ts, durable } = await this.inSlot(async () => {
      const { host } = this.options;
      let sliceStartMs = host.elapsedMs();
      const result = await work(async (each) => {
        if (host.elapsedMs() - sliceStartMs > SLICE_MS) {
          await nextTurn(host);
          sliceStartMs = host.elapsedMs();
        }
        return this.read(each);
      });
      return { value: result, ts: this.lastTs, durable: this.durableNow() };
    });
    await durable;
    return { value, ts };
  }

  /** Resolves when every commit so far is on disk. */
  async flushed(): Promise<void> {
    await this.durableNow();
  }

  /**
   * Resolves when the transactions queued by the end of this event loop turn are on disk. It does not wait for later
   * transactions.
   */
  async yieldToQueued(): Promise<void> {
    await nextTurn(this.options.host);
    await this.reads(async () => undefined);
  }

  /** Runs `work` once no transaction is running and every commit is on disk. New transactions wait until it finishes. */
  async exclusive<T>(work: () => T | Promise<T>): Promise<T> {
    while (this.isPaused) await nextTurn(this.options.host);
    this.isPaused = true;
    try {
      while (this.running > 0 || !this.groups.isIdle) await nextTurn(this.options.host);
      return await work();
    } finally {
      this.isPaused = false;
      this.kick();
    }
  }

  /**
   * Waits for the transactions already queued, and rejects later ones, because a long action could otherwise keep
   * adding more.
   */
  async close(): Promise<void> {
    await this.inSlot(() => Promise.resolve());
    await this.exclusive(() => {
      this.failed ??= new RequestError(503, "ShuttingDown", "The engine is shutting down.");
    });
  }

  /**
   * Call when a read or a checkpoint finds the database damaged or unreadable. It stops the executor, as a failed write
   * does.
   */
  readFailed(error: Error): void {
    this.fail(error);
  }

  private openGroup(): boolean {
    if (this.failed !== null) throw this.failed;
    try {
      return this.groups.open();
    } catch (error) {
      throw this.fail(this.options.storage.toStorageError(error));
    }
  }

  private begin(): Transaction {
    this.openGroup();
    const tx = this.options.beginTransaction();
    this.log.begin(tx);
    return tx;
  }

  /**
   * Runs one read transaction, and reruns it if `work` throws `ConflictError`. A subscription's query throws that error
   * if a commit changed the data that the query read.
   */
  private async read<T>(work: (tx: Transaction) => Promise<T>): Promise<T> {
    for (;;) {
      const tx = this.begin();
      try {
        const result = await work(tx);
        this.counts.queries++;
        return result;
      } catch (error) {
        if (!(error instanceof ConflictError)) throw error;
      } finally {
        this.log.end(tx);
      }
    }
  }

  /** Makes one attempt to run and commit a mutation. */
  private async attempt<T>(
    work: (tx: Transaction) => Promise<T>,
  ): Promise<{ value: T; ts: bigint; durable: Promise<void> | undefined } | ConflictError> {
    const tx = this.begin();
    try {
      const overheadMs = this.options.overheadMs?.() ?? 0;
      if (overheadMs > 0) await sleep(this.options.host, overheadMs / 2);
      const value = await work(tx);
      if (overheadMs > 0 && tx.hasWrites) await sleep(this.options.host, overheadMs / 2);
      while (tx.hasWrites && !this.openGroup()) await sleep(this.options.host, LOCK_RETRY_MS);
      if (tx.hasWrites) tx.validate();
      const isTooOld = tx.hasWrites && this.options.nowMs() - tx.nowMs > AGE_MS_MAX;
      if (isTooOld || this.options.injectConflict?.() === true) {
        return new ConflictError([...tx.writtenTables()][0] ?? "");
      }
      this.counts.mutations++;
      if (tx.hasWrites) this.commit(tx);
      return { value, ts: this.lastTs, durable: this.durableNow() };
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
      return error;
    } finally {
      this.log.end(tx);
    }
  }

  /** Resolves when everything that a transaction may have read is on disk. */
  private durableNow(): Promise<void> | undefined {
    if (this.failed !== null) throw this.failed;
    return this.groups.durable;
  }

  /** Adds a transaction's writes to the open commit group. */
  private commit(tx: Transaction): void {
    const { storage, nowMs } = this.options;
    try {
      this.groups.markWritten();
      const written = tx.apply();
      const wallTs = BigInt(Math.floor(nowMs() * 1_000)) * 1_000n;
      this.lastTs = wallTs > this.lastTs ? wallTs : this.lastTs + 1n;
      this.log.append(tx, written);
      this.options.onCommit(written);
    } catch (error) {
      throw this.fail(storage.toStorageError(error));
    }
  }

  /** Handles a database failure: rolls back the open commit group, and rejects every later call. */
  private fail(cause: Error): Error {
    const isFirst = this.failed === null;
    this.failed ??= new RequestError(503, "StorageFailed", `The database failed: ${cause.message}`, {
      cause,
    });
    this.groups.abort(this.failed);
    if (isFirst) this.options.onFatal(cause);
    return this.failed;
  }

  private inSlot<T>(work: () => Promise<T>): Promise<T> {
    return new Promise<T>((resolve) => {
      this.queue.push(() => work().then(resolve, (error: unknown) => resolve(this.throwWhenDurable(error))));
      this.kick();
    });
  }

  /**
   * Throws `error` after the flush. An error can quote data that the transaction read, so the error, like a result,
   * must wait until that data is on disk.
   */
  private async throwWhenDurable(error: unknown): Promise<never> {
    await this.flushed();
    throw error;
  }

  private kick(): void {
    if (this.queue.length === 0 || this.kicked || this.isPaused || this.running >= this.options.concurrency)
      return;
    this.kicked = true;
    // Wait until the end of this event loop turn, so that all requests that arrived together share a flush.
    this.options.host.setImmediate(() => {
      this.kicked = false;
      while (!this.isPaused && this.running < this.options.concurrency && this.queue.length > 0)
        void this.run();
    });
  }

  private async run(): Promise<void> {
    const { host } = this.options;
    this.running++;
    let sliceStartMs = host.elapsedMs();
    for (let job = this.queue.shift(); job !== undefined; job = this.queue.shift()) {
      await job();
      if (this.isPaused) break;
      if (host.elapsedMs() - sliceStartMs < SLICE_MS) continue;
      await nextTurn(host);
      sliceStartMs = host.elapsedMs();
    }
    this.running--;
    this.kick();
  }
}
