/**
 * Groups commits so that many share one disk flush. A group is one SQLite transaction. Committing a group only writes
 * it to the write-ahead log. The log is then flushed off this thread while the next group fills.
 *
 * The next group is not committed until that flush returns. SQLite runs checkpoints inside a commit, so a checkpoint
 * never overlaps a flush. SQLite resets the log only after a checkpoint has flushed the whole log into the database.
 */
import type { EngineHost } from "./host.ts";
import type { Storage } from "./storage.ts";

/**
 * The maximum time that a commit group stays open while more work is waiting to join it. If a group waited for the
 * whole queue, all callers would get their responses at once, and the engine would then be idle.
 */
const OPEN_MS = 5;

export interface GroupCommitOptions {
  readonly host: EngineHost;
  readonly storage: Storage;
  /** Whether queued transactions are about to join the open group. */
  readonly hasWaitingWork: () => boolean;
  /**
   * Called just before a group with writes is committed, to add any final writes. Returns the timestamp of the group's
   * last commit.
   */
  readonly beforeCommit: () => bigint;
  /** Returns the error that the group's callers get. */
  readonly onFailure: (cause: unknown) => Error;
}

class Group {
  hasWrites = false;
  resolve!: () => void;
  reject!: (error: Error) => void;
  readonly durable = new Promise<void>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
  readonly openedAtMs: number;

  constructor(openedAtMs: number) {
    this.openedAtMs = openedAtMs;
    // Avoid an unhandled rejection if the group fails while no caller is waiting. `onFailure` reports the failure.
    this.durable.catch(() => undefined);
  }
}

export class GroupCommit {
  private filling: Group | null = null;
  private flushing: Group | null = null;
  private readonly options: GroupCommitOptions;

  constructor(options: GroupCommitOptions) {
    this.options = options;
  }

  get isIdle(): boolean {
    return this.filling === null && this.flushing === null;
  }

  /** Resolves when every commit so far is on disk. Undefined if they already are. */
  get durable(): Promise<void> | undefined {
    return this.filling?.hasWrites === true ? this.filling.durable : this.flushing?.durable;
  }

  /**
   * Opens a group if none is open. Reads open a group too, because outside a SQLite transaction each read would take
   * and release the lock, which costs several times as much as the read. Returns false while Litestream holds the write
   * lock: reads can proceed, but writes must wait.
   */
  open(): boolean {
    if (this.filling !== null) return true;
    const { host, storage } = this.options;
    if (!storage.tryBegin()) return false;
    this.filling = new Group(host.elapsedMs());
    if (this.flushing === null) this.commitSoon();
    return true;
  }

  /** Call before writing to storage, in the same event loop turn as a successful `open`. */
  markWritten(): void {
    this.filling!.hasWrites = true;
  }

  /** Rolls back the open group. A group that is already being flushed is not affected. */
  abort(error: Error): void {
    this.options.storage.rollback();
    this.filling?.reject(error);
    this.filling = null;
  }

  private commitSoon(): void {
    const { host, hasWaitingWork } = this.options;
    host.setImmediate(() => {
      const group = this.filling;
      if (group === null) return;
      if (hasWaitingWork() && host.elapsedMs() - group.openedAtMs < OPEN_MS) this.commitSoon();
      else void this.commit(group);
    });
  }

  private async commit(group: Group): Promise<void> {
    const { host, storage, beforeCommit, onFailure } = this.options;
    this.filling = null;
    try {
      const timestamp = group.hasWrites ? beforeCommit() : null;
      storage.commit();
      if (timestamp === null) return;
      this.flushing = group;
      await storage.flush(host, timestamp);
      group.resolve();
    } catch (error) {
      group.reject(onFailure(error));
    }
    this.flushing = null;
    if (this.filling !== null) this.commitSoon();
  }
}
