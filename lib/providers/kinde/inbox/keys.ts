/**
 * Fetches the tenant's public keys on demand and caches them. An outage of the key endpoint removes no cached key, and
 * tokens with invented key ids cannot cause repeated fetches.
 */
import { importJWK, type CryptoKey, type JWK } from "jose";
import { sendHttpRequest } from "../http.ts";
import { backoffMs } from "../../../shared/backoff.ts";
import { MINUTE_MS, SECOND_MS } from "../../../shared/durations.ts";
import { isRecord } from "../../../rules/inbox/event.ts";

/** The minimum interval after a successful fetch of the signing keys. No incoming token can shorten it. */
export const REFETCH_AFTER_MS = 30 * SECOND_MS;
/** Keys older than this are refetched in the background, so that a key that was removed from the set stops working. */
export const STALE_AFTER_MS = 10 * MINUTE_MS;
const FETCH_TIMEOUT_MS = 5 * SECOND_MS;
/** A key set with more keys than this is treated as invalid. A tenant normally has two or three. */
const KEYS_MAX = 100;
/** RS256 requires a modulus of at least 2,048 bits. */
const MODULUS_BYTES_MIN = 256;

export type KeyLookup =
  | { readonly kind: "found"; readonly key: CryptoKey }
  /** The keys were refetched for this lookup, and none has the id. */
  | { readonly kind: "unknown" }
  /** The key cannot be looked up yet, because it is too soon to refetch or the key endpoint failed. */
  | { readonly kind: "undecided"; readonly reason: "too_soon" | "unavailable" };

export interface KeySource {
  /**
   * Looks up a key by id. Pass `rejected` if that key just failed to verify a signature. The key set is then refetched,
   * in case Kinde replaced the key but kept its id.
   */
  find(kid: string, rejected?: CryptoKey): Promise<KeyLookup>;
}

export interface KeyOptions {
  readonly jwksUrl: string;
  /** A monotonic clock, in milliseconds. */
  readonly elapsedMs: () => number;
  readonly fetch?: typeof fetch;
}

/** Returns a source of RS256 keys from a JWKS URL, cached for the life of the process. */
export function createCachedKeySource(options: KeyOptions): KeySource {
  const fetchFn = options.fetch ?? fetch;
  let known: ReadonlyMap<string, CryptoKey> = new Map();
  let knownSinceMs = Number.NEGATIVE_INFINITY;
  let fetchedAtMs = Number.NEGATIVE_INFINITY;
  let fetching: Promise<boolean> | null = null;
  let failures = 0;

  const mayFetch = (): boolean => options.elapsedMs() - fetchedAtMs >= refetchDelayMs(failures);

  /** Fetches the keys, and resolves to whether that succeeded. Concurrent lookups share the fetch. It never rejects. */
  const refetch = (): Promise<boolean> => {
    fetchedAtMs = options.elapsedMs();
    fetching = fetchKeys(fetchFn, options.jwksUrl).then((keys) => {
      fetching = null;
      failures = keys === null ? failures + 1 : 0;
      if (keys === null) return false;
      known = keys;
      knownSinceMs = options.elapsedMs();
      return true;
    });
    return fetching;
  };

  return {
    async find(kid, rejected) {
      const key = known.get(kid);
      if (key !== undefined && key !== rejected) {
        const isStale = options.elapsedMs() - knownSinceMs >= STALE_AFTER_MS;
        // The fetch is not awaited, because a slow key endpoint must not delay webhooks whose key is cached.
        if (isStale && fetching === null && mayFetch()) void refetch();
        return { kind: "found", key };
      }
      if (fetching === null && !mayFetch()) return { kind: "undecided", reason: "too_soon" };
      const isFetched = await (fetching ?? refetch());
      if (!isFetched) return { kind: "undecided", reason: "unavailable" };
      const fresh = known.get(kid);
      return fresh === undefined ? { kind: "unknown" } : { kind: "found", key: fresh };
    },
  };
}

/** The next webhook repeats a failed fetch. Further failures back off to the usual interval. */
function refetchDelayMs(failures: number): number {
  if (failures === 0) return REFETCH_AFTER_MS;
  return failures === 1 ? 0 : backoffMs(failures - 1, SECOND_MS, REFETCH_AFTER_MS);
}

/** Fetches the usable keys by id. Returns null if the response is not a key set, so that the cached keys are kept. */
async function fetchKeys(fetchFn: typeof fetch, url: string): Promise<Map<string, CryptoKey> | null> {
  const request = { method: "GET", url: new URL(url), headers: { accept: "application/json" } } as const;
  const outcome = await sendHttpRequest(fetchFn, request, FETCH_TIMEOUT_MS);
  if (outcome.kind !== "answered" || outcome.status !== 200 || !isRecord(outcome.json)) return null;
  const { keys } = outcome.json;
  if (!Array.isArray(keys) || keys.length > KEYS_MAX) return null;
  const usable = new Map<string, CryptoKey>();
  for (const jwk of keys as unknown[]) {
    const named = isRecord(jwk) ? await importSigningKey(jwk) : null;
    // If two keys have the same id, the first is used, as in other JWKS clients.
    if (named !== null && !usable.has(named.kid)) usable.set(named.kid, named.key);
  }
  return usable;
}

/**
 * Imports a key. Returns null if it is unsuitable for RS256 signatures: it has another type, use or algorithm, or is
 * too short.
 */
async function importSigningKey(
  jwk: Readonly<Record<string, unknown>>,
): Promise<{ kid: string; key: CryptoKey } | null> {
  const { kty, use, alg, kid, n, e } = jwk;
  if (kty !== "RSA" || use !== "sig" || (alg !== undefined && alg !== "RS256")) return null;
  if (typeof kid !== "string" || kid === "" || typeof n !== "string" || typeof e !== "string") return null;
  if (Math.floor((n.length * 3) / 4) < MODULUS_BYTES_MIN) return null;
  try {
    // Only the public key's numbers are imported. The entry's other fields are not needed.
    const key = await importJWK({ kty, n, e } satisfies JWK, "RS256");
    return key instanceof Uint8Array ? null : { kid, key };
  } catch {
    return null;
  }
}
