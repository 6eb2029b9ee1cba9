/**
 * The queries that clients are subscribed to, with their latest results. A result stays valid until a commit writes to
 * data that the query read. The query's subscribers are then notified, and the first subscriber that needs a result
 * reruns the query. Identical subscriptions by the same identity share their runs.
 */
import { isLongSubscription } from "../../shared/long-reads.ts";
import { Turns } from "../../shared/turns.ts";
import type { FunctionError } from "../errors.ts";
import type { ReadTransactionRunner } from "../executor.ts";
import type { Caller } from "../invocation.ts";
import { canonicalPath } from "../modules.ts";
import { QUERY_CACHE_TTL_MS } from "../query-cache.ts";
import type { WrittenKeys } from "../read-set.ts";
import type { ChangeListener, LiveQueryRun, Runtime } from "../runtime.ts";
import type { JsonObject } from "../values/json.ts";
import { InvalidationIndex } from "./invalidation-index.ts";
import { LongReadPasses } from "./long-reads.ts";

export type LiveCaller = Pick<Caller, "admin" | "identity">;

export interface LiveResult {
  outcome: { kind: "value"; valueText: string } | { kind: "failed"; error: FunctionError };
  logLines: string[];
  /** The pagination journal. It is opaque to clients, which send it back when they resubscribe after a reconnect. */
  journal: string | null;
}

/** A subscriber to a live query. */
export interface LiveQuerySubscriber {
  /** Called when the result becomes stale. It runs inside a commit, so it must only record that the result is stale. */
  invalidated(): void;
}

export interface LiveQuery {
  readonly path: string;
  readonly args: JsonObject;
  readonly caller: LiveCaller;
  readonly isLong: boolean;
  /** The newest result, null before the first run. */
  result: LiveResult | null;
  /** Whether `result` is up to date. */
  isCurrent: boolean;
  readonly subscribers: Set<LiveQuerySubscriber>;
}

interface Entry extends LiveQuery {
  readonly key: string;
  /** The cursor at which the first run's page ended. */
  endCursor: string | null;
  clockReadMs: number | null;
}

export class LiveQueries implements ChangeListener {
  private readonly all = new Set<Entry>();
  /** The entries that a new subscriber with the same key can share. */
  private readonly shared = new Map<string, Entry>();
  private readonly index = new InvalidationIndex<Entry>();
  private readonly userTurns = new Turns();
  private readonly engineTurns = new Turns();
  private readonly runtime: Runtime;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
    runtime.listeners.add(this);
  }

  close(): void {
    this.runtime.listeners.delete(this);
  }

  /**
   * Subscribes `subscriber` to a query, sharing an identical subscription if there is one.
   * @param journal the journal from an earlier result of the same query, or null
   */
  acquire(
    subscriber: LiveQuerySubscriber,
    path: string,
    args: JsonObject,
    caller: LiveCaller,
    journal: string | null,
  ): LiveQuery {
    const identity = [caller.admin, caller.identity];
    const key = JSON.stringify([canonicalPath(path), args, identity, journal]);
    let entry = this.shared.get(key);
    if (entry === undefined) {
      entry = {
        path,
        args,
        caller,
        isLong: isLongSubscription(canonicalPath(path).replace(".js:", ":"), caller.identity),
        key,
        endCursor: journal,
        clockReadMs: null,
        result: null,
        isCurrent: false,
        subscribers: new Set(),
      };
      this.shared.set(key, entry);
      this.all.add(entry);
    }
    const ageMs = entry.clockReadMs === null ? 0 : Math.abs(this.runtime.clock.nowMs() - entry.clockReadMs);
    if (entry.isCurrent && ageMs > QUERY_CACHE_TTL_MS) this.invalidate(entry);
    entry.subscribers.add(subscriber);
    return entry;
  }

  release(subscriber: LiveQuerySubscriber, query: LiveQuery): void {
    query.subscribers.delete(subscriber);
    if (query.subscribers.size > 0) return;
    const entry = query as Entry;
    this.all.delete(entry);
    this.index.delete(entry);
    if (this.shared.get(entry.key) === entry) this.shared.delete(entry.key);
  }

  /**
   * Reruns the stale queries, and calls `capture` at a moment when all queries are up to date, so that their results
   * all come from the newest snapshot.
   * @param queries called again on each pass, because subscriptions can be added and removed in the meantime
   */
  async capture<T>(queries: () => Iterable<LiveQuery>, capture: () => T): Promise<T> {
    const passes = new LongReadPasses<LiveQuery>();
    const stale = (): LiveQuery[] => Array.from(queries()).filter((query) => !query.isCurrent);
    const staleLong = (): LiveQuery[] => stale().filter((query) => query.isLong);
    const attempt = (hasTurn: boolean) =>
      this.runtime.executor.reads(async (read) => {
        if (hasTurn) for (const query of passes.next(staleLong())) await this.run(read, query as Entry);
        // With concurrent transactions, a commit may invalidate a query that was just rerun, so loop until none is stale.
        for (let due = stale(); due.length > 0; due = stale()) {
          if (due.some((query) => query.isLong)) return null;
          for (const query of due) if (!query.isCurrent) await this.run(read, query as Entry);
        }
        return { captured: capture() };
      });
    while (stale().length > 0) {
      const [long] = staleLong();
      const { value } = await (long ? this.inTurn(long.caller, () => attempt(true)) : attempt(false));
      if (value !== null) return value.captured;
    }
    return capture();
  }

  /**
   * The engine does not know accounts, so all subscribers' long reads take turns, and a job waits for one of them. A
   * user has one place in that queue, however many connections it opens.
   */
  private inTurn<T>({ identity }: LiveCaller, task: () => Promise<T>): Promise<T> {
    const user = JSON.stringify(identity?.["tokenIdentifier"] ?? null);
    return this.userTurns.take(user, () => this.engineTurns.take("all", task));
  }

  committed(written: WrittenKeys): void {
    for (const entry of this.index.touchedBy(written)) this.invalidate(entry);
  }

  reloaded(): void {
    for (const entry of this.all) this.invalidate(entry);
  }

  private invalidate(entry: Entry): void {
    entry.isCurrent = false;
    this.index.delete(entry);
    for (const subscriber of entry.subscribers) subscriber.invalidated();
  }

  private run(read: ReadTransactionRunner, entry: Entry): Promise<void> {
    const caller: Caller = { ...entry.caller, ip: null, userAgent: null };
    return this.runtime.observeQuery(read, entry.path, entry.args, caller, entry.endCursor, (observation) =>
      this.settle(entry, observation),
    );
  }

  private settle(entry: Entry, { outcome, logLines, endCursor, reads, clockReadMs }: LiveQueryRun): void {
    entry.result = { outcome, logLines, journal: endCursor };
    entry.endCursor = endCursor;
    entry.clockReadMs = clockReadMs;
    entry.isCurrent = true;
    if (entry.subscribers.size > 0) this.index.set(entry, reads);
    // Stop sharing a paginated query with new subscribers. This entry's page now ends at a fixed cursor, but a new
    // subscriber's first page must have the requested size.
    if (endCursor !== null && this.shared.get(entry.key) === entry) this.shared.delete(entry.key);
  }
}
