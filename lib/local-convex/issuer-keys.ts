/**
 * Fetches and caches one issuer's public keys. Cached keys stay usable while the issuer is down. Fetches are
 * rate-limited, so tokens with made-up key ids cannot cause a flood of requests.
 */
import { createLocalJWKSet, errors, type JSONWebKeySet, type LocalJWKSet } from "jose";
import type { AuthProvider } from "./auth-config.ts";

/** The timeout for one request to the issuer. */
const FETCH_TIMEOUT_MS = 5_000;
/** How long a caller waits for stale keys to be refreshed before it uses the cached keys. */
const STALE_WAIT_MS = 1_000;
/** The minimum time between fetches once keys are cached, regardless of tokens or cache headers. */
const REFETCH_MS = 10_000;
/** The delay before retrying a failed fetch while no keys are cached. */
const RETRY_MS = 1_000;
/**
 * How long cached keys stay fresh: the default without a Cache-Control lifetime, and the maximum lifetime that is
 * honoured.
 */
const FRESH_DEFAULT_MS = 5 * 60_000;
const FRESH_MAX_MS = 60 * 60_000;

export interface IssuerKeySet {
  /** The issuer's name from its discovery document. Null for a provider that does not use discovery. */
  readonly issuer: string | null;
  readonly lookUp: LocalJWKSet;
}

interface Fetched extends IssuerKeySet {
  readonly freshUntilMs: number;
}

/** The issuer was unreachable, or its response was not a valid key set. The message names the URL and the reason. */
export class IssuerError extends Error {
  override readonly name = "IssuerError";
}

export class IssuerKeys {
  private known: Fetched | null = null;
  private lastFailure: IssuerError | null = null;
  private refreshedAtMs = Number.NEGATIVE_INFINITY;
  private refreshing: Promise<void> | null = null;
  private readonly provider: AuthProvider;
  /** A monotonic clock. */
  private readonly elapsedMs: () => number;

  constructor(provider: AuthProvider, elapsedMs: () => number) {
    this.provider = provider;
    this.elapsedMs = elapsedMs;
  }

  /**
   * Returns the keys for verifying a token, fetching them if they are missing or stale.
   * @throws IssuerError if no keys are cached and the issuer provides none
   */
  async current(): Promise<IssuerKeySet> {
    if (this.known === null) {
      if (this.lastFailure === null || this.mayRefresh(RETRY_MS)) await this.refresh();
      else await this.refreshing;
    } else if (
      this.elapsedMs() >= this.known.freshUntilMs &&
      (this.refreshing !== null || this.mayRefresh(REFETCH_MS))
    ) {
      await waitAtMost(STALE_WAIT_MS, this.refresh());
    }
    if (this.known === null) throw this.lastFailure ?? new IssuerError("The issuer returned no keys.");
    return this.known;
  }

  /**
   * Returns a key set that is newer than `used`. Call it when a token's key is missing from `used`. It fetches the keys
   * if the rate limit allows, and returns null if a recent fetch found nothing newer.
   *
   * @throws IssuerError if the last fetch failed. The token may then be signed with a new key that could not be fetched
   */
  async newerThan(used: IssuerKeySet): Promise<IssuerKeySet | null> {
    if (this.known === used && (this.refreshing !== null || this.mayRefresh(REFETCH_MS)))
      await this.refresh();
    if (this.known !== used) return this.known;
    if (this.lastFailure !== null) throw this.lastFailure;
    return null;
  }

  private mayRefresh(againAfterMs: number): boolean {
    return this.elapsedMs() - this.refreshedAtMs >= againAfterMs;
  }

  /** Fetches the keys. Concurrent callers share one request. Never rejects. */
  private refresh(): Promise<void> {
    if (this.refreshing !== null) return this.refreshing;
    this.refreshedAtMs = this.elapsedMs();
    this.refreshing = this.fetchAll().then(
      (fetched) => {
        this.known = fetched;
        this.lastFailure = null;
        this.refreshing = null;
      },
      (error: unknown) => {
        this.lastFailure = error instanceof IssuerError ? error : new IssuerError(String(error));
        this.refreshing = null;
      },
    );
    return this.refreshing;
  }

  private async fetchAll(): Promise<Fetched> {
    const { provider } = this;
    if (provider.kind === "customJwt") {
      const keys = await fetchJson(provider.jwks, "required", JWKS_TYPES);
      const isInline = provider.jwks.startsWith("data:");
      return {
        issuer: null,
        lookUp: toKeySet(keys.body, provider.jwks),
        freshUntilMs: isInline ? Number.POSITIVE_INFINITY : this.elapsedMs() + keys.freshMs,
      };
    }
    const discoveryUrl = `${provider.issuer.replace(/\/+$/, "")}/.well-known/openid-configuration`;
    const discovery = await fetchJson(discoveryUrl, "optional", ["application/json"]);
    const { issuer, jwks_uri: jwksUri } = (discovery.body ?? {}) as Record<string, unknown>;
    if (typeof issuer !== "string" || typeof jwksUri !== "string" || !/^https?:\/\//.test(jwksUri)) {
      throw new IssuerError(`${discoveryUrl} lacks \`issuer\` or \`jwks_uri\`.`);
    }
    const keys = await fetchJson(jwksUri, "optional", JWKS_TYPES);
    return {
      issuer,
      lookUp: toKeySet(keys.body, jwksUri),
      freshUntilMs: this.elapsedMs() + Math.min(discovery.freshMs, keys.freshMs),
    };
  }
}

const JWKS_TYPES = ["application/json", "application/jwk-set+json"];

async function fetchJson(
  url: string,
  contentType: "required" | "optional",
  types: readonly string[],
): Promise<{ body: unknown; freshMs: number }> {
  let response: Response;
  let text: string;
  try {
    response = await fetch(url, {
      headers: { accept: types.join(", ") },
      signal: AbortSignal.timeout(FETCH_TIMEOUT_MS),
    });
    text = await response.text();
  } catch (error) {
    throw new IssuerError(`${describeUrl(url)} could not be fetched: ${reasonOf(error)}.`, { cause: error });
  }
  if (!response.ok) throw new IssuerError(`${describeUrl(url)} answered ${response.status}.`);
  const type = response.headers.get("content-type")?.split(";")[0]!.trim().toLowerCase();
  const isAccepted = type === undefined ? contentType === "optional" : types.includes(type);
  if (!isAccepted && !url.startsWith("data:")) {
    throw new IssuerError(
      `${describeUrl(url)} has the content type ${type ?? "(none)"}, not ${types.join(" or ")}.`,
    );
  }
  try {
    return { body: JSON.parse(text), freshMs: freshMs(response.headers.get("cache-control")) };
  } catch {
    throw new IssuerError(`${describeUrl(url)} is not valid JSON.`);
  }
}

/**
 * Returns the text that identifies a URL in error messages. A `data:` URI is replaced by a label, because it is long
 * and is not an address.
 */
function describeUrl(url: string): string {
  return url.startsWith("data:") ? "The data: URI of the keys" : url;
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error.name === "TimeoutError") return `no response within ${FETCH_TIMEOUT_MS / 1_000} s`;
  const cause = error.cause as { code?: string } | undefined;
  return cause?.code ?? error.message;
}

function freshMs(cacheControl: string | null): number {
  if (cacheControl === null) return FRESH_DEFAULT_MS;
  if (/\b(no-store|no-cache)\b/i.test(cacheControl)) return REFETCH_MS;
  const maxAge = /\bmax-age\s*=\s*"?(\d+)/i.exec(cacheControl);
  if (maxAge === null) return FRESH_DEFAULT_MS;
  return Math.min(Math.max(Number(maxAge[1]) * 1_000, REFETCH_MS), FRESH_MAX_MS);
}

function toKeySet(body: unknown, url: string): LocalJWKSet {
  try {
    return createLocalJWKSet(body as JSONWebKeySet);
  } catch (error) {
    if (error instanceof errors.JWKSInvalid)
      throw new IssuerError(`${describeUrl(url)} is not a set of keys.`);
    throw error;
  }
}

async function waitAtMost(ms: number, work: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await Promise.race([work, timeout]);
  clearTimeout(timer);
}
