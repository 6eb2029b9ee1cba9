import { LRUCache } from "lru-cache";
import { assert } from "../../shared/assert.ts";
import { SECOND_MS } from "../../shared/durations.ts";

/** How often a client may fail: `burst` times at once, and one more every `everyMs` after that. */
export interface LimitRule {
  readonly burst: number;
  readonly everyMs: number;
}

/** Clients that are remembered. Who is forgotten first has failed longest ago, and begins anew with a full burst. */
const CLIENTS_MAX = 10_000;

interface Bucket {
  /** What is left of the burst, never below 0. */
  readonly left: number;
  readonly atMs: number;
}

/**
 * A token bucket for each client, of bounded memory. A client that does nothing wrong has none at all. Instants are
 * those of any clock that does not go back; one that does gives nothing back for that time.
 */
export class ClientLimits {
  readonly #buckets: LRUCache<string, Bucket>;
  readonly #rule: LimitRule;

  constructor(rule: LimitRule, clientsMax = CLIENTS_MAX) {
    assert(
      rule.burst >= 1 && rule.everyMs > 0,
      `a limit of ${rule.burst} in ${rule.everyMs} ms allows no requests`,
    );
    this.#rule = rule;
    this.#buckets = new LRUCache({ max: clientsMax });
  }

  /** Clients that are remembered at this moment. */
  get size(): number {
    return this.#buckets.size;
  }

  /** How many milliseconds the client must wait until it has this many tries. 0 if it has them now. */
  waitMs(client: string, nowMs: number, tries = 1): number {
    const left = this.#left(client, nowMs);
    return left >= tries ? 0 : Math.ceil((tries - left) * this.#rule.everyMs);
  }

  /** Whole tries that the client has left. */
  triesLeft(client: string, nowMs: number): number {
    return Math.floor(this.#left(client, nowMs));
  }

  /** Takes this many tries, or all that are left. */
  count(client: string, nowMs: number, tries = 1): void {
    const left = Math.max(this.#left(client, nowMs) - tries, 0);
    this.#buckets.set(client, { left, atMs: nowMs });
  }

  #left(client: string, nowMs: number): number {
    const { burst, everyMs } = this.#rule;
    const bucket = this.#buckets.get(client);
    if (bucket === undefined) return burst;
    const left = bucket.left + Math.max(0, nowMs - bucket.atMs) / everyMs;
    if (left < burst) return left;
    this.#buckets.delete(client);
    return burst;
  }
}

/** Guessing is hopeless against 256 bits, and so is filling the log or the database with guesses. */
export const FAILED_KEYS: LimitRule = { burst: 60, everyMs: SECOND_MS };
/** A person pastes the operator key, so a few attempts are enough. */
export const FAILED_OPERATOR_SIGN_INS: LimitRule = { burst: 10, everyMs: 6 * SECOND_MS };
/** Sign-ins that have ended: a page asks for one file at a time. Apart from the keys, which have nothing to do with them. */
export const FAILED_SESSIONS: LimitRule = { burst: 60, everyMs: SECOND_MS };
/** Of one person, by pages that are asked for with an old token: a page asks for those it links to at the same time. */
export const SESSION_RENEWALS: LimitRule = { burst: 120, everyMs: SECOND_MS / 2 };
/** A provider whose settings are wrong is answered often enough to be noticed. */
export const REFUSED_WEBHOOKS: LimitRule = { burst: 60, everyMs: SECOND_MS };
/** Addresses with a typing error are rare; a scan of codes is not, and each costs a read of the database. */
export const UNKNOWN_CODES: LimitRule = { burst: 120, everyMs: SECOND_MS / 4 };
/** Each sign-in is two or three requests. A house full of people behind one address still gets in. */
export const SIGN_INS: LimitRule = { burst: 120, everyMs: SECOND_MS / 2 };
/** Monitors ask once in some seconds, the start of the stack ten times a second; each asks the database. */
export const HEALTH_CHECKS: LimitRule = { burst: 120, everyMs: SECOND_MS / 20 };
/** The hosted billing page, the sign-in form and model jobs. Their own allowance, so that public pages cannot use it up. */
export const ENTRY_PAGES: LimitRule = { burst: 240, everyMs: SECOND_MS / 10 };
/** Milliseconds of CPU time for public pages: 240 guides at once, and then about a tenth of a core. */
export const PUBLIC_CPU_MS: LimitRule = { burst: 12 * SECOND_MS, everyMs: 10 };
/** After a restart, every tab behind one address reconnects several times. */
export const SYNC_CONNECTS: LimitRule = { burst: 240, everyMs: SECOND_MS / 4 };
