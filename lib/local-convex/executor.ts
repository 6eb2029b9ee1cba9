/**
 * Runs transactions: `concurrency` at a time (1 by default, so on one thread nothing ever conflicts), commits
 * them in groups so that many share one disk flush, and answers only after the flush. Queries take a slot too,
 * and their answer waits for the flush of what they may have seen.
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
 * After this long the runner lets sockets and timers have their turn. Node accepts one new connection a turn, so a
 * long turn keeps new callers waiting.
 */
const SLICE_MS = 2;
/** A query gives way for at most this long, because its snapshot keeps the old version of every changed row. */
const SLICED_MS_MAX = 1_000;
/** Real Convex re-runs a mutation that a caller waits for four times. */
export const CALL_RETRIES_MAX = 4;
/**
 * A transaction writes with the time at which it began. When the machine slept or the clock was set meanwhile, that may
 * be long ago: such a one runs again, so that no row appears among those that are older than a minute and were read.
 */
const AGE_MS_MAX = 30_000;
/** Litestream holds the write lock for a few milliseconds. */
const LOCK_RETRY_MS = 1;
const BACKOFF_FIRST_MS = 100;
const BACKOFF_MAX_MS = 2_000;

export interface ExecutorOptions {
  concurrency: number;
  host: EngineHost;
  storage: Storage;
  beginTransaction: () => Transaction;
  /** Milliseconds, may be fractional. */
  nowMs: () => number;
  random: () => number;
  onCommit: (written: WrittenKeys) => void;
  /** The database failed: nothing more can be promised. */
  onFatal: (error: StorageError | Error) => void;
  /** Test seam: pretends that a commit conflicted. */
  injectConflict?: () => boolean;
  /** Models the time that Convex takes to start and to commit a mutation, half each. */
  overheadMs?: () => number;
}

export interface Committed<T> {
  value: T;
  /** Commit timestamp in nanoseconds; of the snapshot for reads. */
  ts: bigint;
}

/** Runs one read transaction inside a slot. */
export type Reader = <T>(work: (tx: Transaction) => Promise<T>) => Promise<T>;

/** Counts for the conflict tables and the health page. */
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
  givingWay?: Promise<void>;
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

  constructor(private readonly options: ExecutorOptions) {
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
      onFailure: (cause) => this.fail(storage.explain(cause)),
    });
  }

  /** Newest commit timestamp; it never goes back, not even over restarts. */
  get timestamp(): bigint {
    return this.lastTs;
  }

  /**
   * Runs `work` as a mutation and commits it. Conflicts re-run it: without end, unless a caller waits who can be told,
   * because what the engine writes for itself (due times, states of jobs) nobody would try again.
   * @param retriesMax how often a conflict re-runs it before RequestError(OptimisticConcurrencyControlFailure)
   */
  async mutation<T>(work: (tx: Transaction) => Promise<T>, retriesMax = Infinity): Promise<Committed<T>> {
    for (let retries = 0; ; retries++) {
      const outcome = await this.inSlot(() => this.attempt(work));
      if (!(outcome instanceof ConflictError)) {
        await outcome.durable;
        return { value: outcome.value, ts: outcome.ts };
      }
      this.counts.conflicts++;
      if (retries >= retriesMax)
        throw new RequestError(503, "OptimisticConcurrencyControlFailure", outcome.message);
      // As on Convex, the wait is anywhere between zero and its ceiling, and holds no slot.
      const { host, random } = this.options;
      await sleep(host, random() * backoffMs(retries + 1, BACKOFF_FIRST_MS, BACKOFF_MAX_MS));
    }
  }

  /** Runs `work` on a snapshot. Its writes, if any, are dropped. */
  query<T>(work: (tx: Transaction) => Promise<T>): Promise<Committed<T>> {
    return this.reads((read) => read(work));
  }

  /**
   * Like `query`, but waiting transactions run between its reads, so a long query does not stall admissions. It still sees
   * one snapshot. Only one query gives way at a time.
   */
  slicedQuery<T>(work: (tx: Transaction) => Promise<T>): Promise<Committed<T>> {
    return this.query(async (tx) => {
      if (this.sliced !== null || this.options.concurrency > 1) return await work(tx);
      const nowMs = this.options.host.elapsedMs();
      const sliced: Sliced = { tx, dueMs: nowMs + SLICE_MS, untilMs: nowMs + SLICED_MS_MAX };
      this.sliced = sliced;
      try {
        return await work(tx);
      } finally {
        // A query that throws can leave a read waiting. Its slot must stay taken until the others have run.
        sliced.tx = null;
        await sliced.givingWay;
        this.sliced = null;
      }
    });
  }

  mustGiveWay(tx: Transaction | null): boolean {
    return tx !== null && this.sliced?.tx === tx && this.options.host.elapsedMs() > this.sliced.dueMs;
  }

  /** Runs the waiting transactions in the sliced query's slot. The query then runs for at least as long as they did. */
  giveWay(): Promise<void> {
    const { host } = this.options;
    const sliced = this.sliced!;
    sliced.dueMs = Infinity;
    return (sliced.givingWay = this.outsideFunctions.runInAsyncScope(async () => {
      await nextTurn(host);
      const startMs = host.elapsedMs();
      if (!this.isPaused) for (const job of this.queue.splice(0)) await job();
      const nowMs = host.elapsedMs();
      if (nowMs < sliced.untilMs) sliced.dueMs = nowMs + Math.max(SLICE_MS, nowMs - startMs);
    }));
  }

  /**
   * Runs several reads in one slot, each a transaction of its own: with concurrency 1 no commit comes between
   * them. The event loop gets its turns in between.
   */
  async reads<T>(work: (read: Reader) => Promise<T>): Promise<Committed<T>> {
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

  /** Resolves when the transactions queued by the end of this turn are on disk. Later ones do not prolong the wait. */
  async yieldToQueued(): Promise<void> {
    await nextTurn(this.options.host);
    await this.reads(async () => undefined);
  }

  /** Runs `work` while no transaction runs and everything committed is on disk; what arrives meanwhile waits. */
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

  /** Ends after the transactions that arrived before; later ones are refused, because a long action keeps adding more. */
  async close(): Promise<void> {
    await this.inSlot(() => Promise.resolve());
    await this.exclusive(() => {
      this.failed ??= new RequestError(503, "ShuttingDown", "The engine is shutting down.");
    });
  }

  /** A read or a checkpoint found the database damaged or unreadable: the same end as a failed write. */
  readFailed(error: Error): void {
    this.fail(error);
  }

  private openGroup(): boolean {
    if (this.failed !== null) throw this.failed;
    try {
      return this.groups.open();
    } catch (error) {
      throw this.fail(this.options.storage.explain(error));
    }
  }

  private begin(): Transaction {
    this.openGroup();
    const tx = this.options.beginTransaction();
    this.log.begin(tx);
    return tx;
  }

  /** One read. A subscription's read validates itself, and runs again if a commit overtook it. */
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

  /** One run of a mutation. */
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

  /** Adds the writes to the open group. */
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
      throw this.fail(storage.explain(error));
    }
  }

  /** The database failed: the open group is rolled back, and every later call is refused. */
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

  /** An error can quote what the transaction read, so it waits for the flush as a result does. */
  private async throwWhenDurable(error: unknown): Promise<never> {
    await this.flushed();
    throw error;
  }

  private kick(): void {
    if (this.queue.length === 0 || this.kicked || this.isPaused || this.running >= this.options.concurrency)
      return;
    this.kicked = true;
    // Waiting for the end of this turn of the event loop lets all requests that arrived together share a flush.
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
