/**
 * A model of Convex's query cache, for tests and the simulator. Convex reuses a query's result, also for actions, until
 * a commit writes into what it read. Only queries that read the clock can tell the difference, so only they are cached.
 */
import type { ReadSet, WrittenKeys } from "./read-set.ts";
import type { Transaction } from "./transaction.ts";

/** How long Convex may reuse the result of a query that read the clock. */
export const CLOCK_RESULT_MS_MAX = 17_000;

interface CachedResult {
  readonly valueText: string;
  readonly atMs: number;
  readonly reads: ReadSet;
}

export class QueryCache {
  private readonly results = new Map<string, CachedResult>();

  /** Returns the cached result for `key`, or runs the query in `tx`. */
  async serve(key: string, tx: Transaction, run: (tx: Transaction) => Promise<string>): Promise<string> {
    for (const [other, { atMs }] of this.results) {
      if (Math.abs(tx.nowMs - atMs) > CLOCK_RESULT_MS_MAX) this.results.delete(other);
    }
    const cached = this.results.get(key);
    if (cached !== undefined) return cached.valueText;
    const valueText = await run(tx);
    // A commit made while the query ran could no longer invalidate the entry.
    if (tx.hasReadClock && tx.changedSpace() === null) {
      this.results.set(key, { valueText, atMs: tx.nowMs, reads: tx.reads });
    }
    return valueText;
  }

  committed(written: WrittenKeys): void {
    for (const [key, { reads }] of this.results) {
      if (reads.touchedBy(written) !== null) this.results.delete(key);
    }
  }

  reloaded(): void {
    this.results.clear();
  }
}
