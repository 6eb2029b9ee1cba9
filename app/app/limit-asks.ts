import { LIMIT_FRESH_MS } from "../../lib/rules/gate/limit-cache.ts";

/** A limit as a screen sees it. */
export interface SeenLimit {
  readonly accountId: string;
  /** Null: never read, or too long ago to rely on. */
  readonly limit: { readonly stale: boolean } | null;
  /** Undefined until it has come. */
  readonly planKey: string | null | undefined;
}

/**
 * What this page knows of the limits it has seen, so that several screens of it have one read once. A billing event
 * marks a limit as outdated and reads nothing. A limit that is merely a minute old bears the same mark, and stays: what
 * tells the two apart is the plan under which it was last seen as it should be.
 */
export class LimitAsks {
  readonly #askedAtMs = new Map<string, number>();
  readonly #planOf = new Map<string, string | null>();

  /** Whether the limit is to be read now; while no reading comes, at most once in the time that one would serve. */
  take({ accountId, limit, planKey }: SeenLimit, nowMs: number): boolean {
    if (limit !== null) {
      if (planKey === undefined) return false;
      if (!limit.stale) {
        this.#planOf.set(accountId, planKey);
        return false;
      }
      if (this.#planOf.get(accountId) === planKey) return false;
    }
    const asked = JSON.stringify([accountId, limit === null ? null : planKey]);
    const askedAtMs = this.#askedAtMs.get(asked);
    if (askedAtMs !== undefined && nowMs - askedAtMs < LIMIT_FRESH_MS) return false;
    this.#askedAtMs.set(asked, nowMs);
    return true;
  }
}
