import { ConvexReactClient, type Watch } from "convex/react";
import { getFunctionName } from "convex/server";
import { ConvexError, convexToJson } from "convex/values";
import { backoffMs } from "../../../lib/shared/backoff.ts";

/*
 * A busy Convex backend can time out any query. It reports the timeout as the query's own error, and does not rerun the
 * query. This client keeps showing the last result, and subscribes again. A ConvexError is a deliberate refusal, so it
 * is thrown without a retry.
 */

/**
 * How many times a failing query is retried. With the delays below, a query that keeps failing throws after about eight
 * seconds.
 */
const RETRIES_MAX = 4;
const DELAY_MS = { first: 500, most: 4_000 };

/**
 * Shares one subscription among all of a query's listeners. A retry must drop every subscription at once, because
 * Convex reruns a query only after its last subscriber has left.
 */
class LiveQuery {
  readonly listeners = new Set<() => void>();
  private failures = 0;
  private lastResult: unknown;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private unsubscribe: () => void;
  private readonly watch: Watch<unknown>;

  constructor(watch: Watch<unknown>) {
    this.watch = watch;
    this.unsubscribe = watch.onUpdate(() => this.update());
  }

  result(): unknown {
    return this.failures > 0 ? this.lastResult : this.watch.localQueryResult();
  }

  close(): void {
    clearTimeout(this.timer);
    this.unsubscribe();
  }

  private update(): void {
    try {
      const result = this.watch.localQueryResult();
      // The new subscription has no result yet.
      if (result === undefined && this.failures > 0) return;
      this.lastResult = result;
    } catch (error) {
      if (!(error instanceof ConvexError) && this.failures < RETRIES_MAX) return this.retryLater();
    }
    clearTimeout(this.timer);
    this.failures = 0;
    for (const listener of this.listeners) listener();
  }

  private retryLater(): void {
    this.failures += 1;
    clearTimeout(this.timer);
    this.timer = setTimeout(
      () => {
        this.unsubscribe();
        this.unsubscribe = this.watch.onUpdate(() => this.update());
      },
      backoffMs(this.failures, DELAY_MS.first, DELAY_MS.most),
    );
  }
}

export class RetryingClient extends ConvexReactClient {
  private readonly liveQueries = new Map<string, LiveQuery>();

  override watchQuery: ConvexReactClient["watchQuery"] = (query, ...rest) => {
    const watch = super.watchQuery(query, ...rest);
    const key = JSON.stringify([getFunctionName(query), convexToJson(rest[0] ?? {})]);
    return {
      ...watch,
      localQueryResult: () => {
        const live = this.liveQueries.get(key);
        return live === undefined ? watch.localQueryResult() : live.result();
      },
      onUpdate: (callback) => {
        const live = this.liveQueries.get(key) ?? new LiveQuery(watch);
        const listener = (): void => callback();
        this.liveQueries.set(key, live);
        live.listeners.add(listener);
        return () => {
          if (!live.listeners.delete(listener) || live.listeners.size > 0) return;
          this.liveQueries.delete(key);
          live.close();
        };
      },
    };
  };
}
