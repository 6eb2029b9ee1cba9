import { LIMIT_FRESH_MS } from "../../../lib/rules/gate/limit-cache.ts";

/** An account's limit, as a screen currently has it. */
export interface LimitSnapshot {
  readonly accountId: string;
  /** Null if the limit was never read, or is too old to rely on. */
  readonly limit: { readonly stale: boolean } | null;
  /** Undefined while it loads. */
  readonly planKey: string | null | undefined;
}

/**
 * Decides when the page refreshes a limit from the provider, so that all of the page's screens share one refresh.
 *
 * A limit can be stale for two reasons. A billing event may have changed the plan, which needs a refresh. Or the limit
 * is merely a minute old, which does not. To tell the two apart, this class remembers which plan the account had when
 * the limit was last fresh.
 */
export class LimitRefreshTracker {
  readonly #requestedAtMs = new Map<string, number>();
  readonly #planOf = new Map<string, string | null>();

  /**
   * Whether to refresh the limit now. If a refresh does not produce a fresh limit, it is repeated at most once per
   * `LIMIT_FRESH_MS`.
   */
  shouldRefresh({ accountId, limit, planKey }: LimitSnapshot, nowMs: number): boolean {
    if (limit !== null) {
      if (planKey === undefined) return false;
      if (!limit.stale) {
        this.#planOf.set(accountId, planKey);
        return false;
      }
      if (this.#planOf.get(accountId) === planKey) return false;
    }
    const refreshKey = JSON.stringify([accountId, limit === null ? null : planKey]);
    const requestedAtMs = this.#requestedAtMs.get(refreshKey);
    if (requestedAtMs !== undefined && nowMs - requestedAtMs < LIMIT_FRESH_MS) return false;
    this.#requestedAtMs.set(refreshKey, nowMs);
    return true;
  }
}
