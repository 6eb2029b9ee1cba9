import { compactVerify, createRemoteJWKSet, decodeJwt, errors } from "jose";
import { SECOND_MS } from "../../shared/durations.ts";
import { ClientLimits, SESSION_RENEWALS } from "../rate-limit/client-limits.ts";
import { joinTokenParts } from "./session-token.ts";

/** As the sign-in library has it: it renews tokens with less left than this. */
const RENEW_BELOW_MS = 20 * SECOND_MS;
const REFETCH_AFTER_MS = 30 * SECOND_MS;

/** The cookies of a request as Next reads them. The sign-in library has the same, also where a name stands twice. */
export interface CookieJar {
  get(name: string): { readonly value: string } | undefined;
}

const tokenIn = (jar: CookieJar, name: string): string | null =>
  joinTokenParts(name, (part) => jar.get(part)?.value);

interface Claims {
  readonly subject: string;
  readonly expiresAtMs: number;
}

/**
 * Whether the sign-in library may look at the tokens of a request for a screen. For each one that it cannot verify it
 * drops the provider's keys, which all sessions share, and fetches them anew; for each old one it asks for new tokens,
 * also where there is nothing to ask with. So it is shown the provider's own tokens only, and old ones not without end.
 */
export function createSessionCheck(issuerUrl: string, nowMs: () => number) {
  // Keys are fetched anew for a token that names another one, once in 30 s at most.
  const keys = createRemoteJWKSet(new URL("/.well-known/jwks.json", issuerUrl), {
    cacheMaxAge: Number.POSITIVE_INFINITY,
  });
  const renewals = new ClientLimits(SESSION_RENEWALS);
  let refetchedAtMs = nowMs();

  /** A failed signature may mean that the key was replaced under the same id, so the keys are refetched once. */
  async function verify(token: string): Promise<void> {
    const options = { algorithms: ["RS256"] };
    try {
      await compactVerify(token, keys, options);
    } catch (error) {
      const mayRefetch = keys.reloading || Math.abs(nowMs() - refetchedAtMs) >= REFETCH_AFTER_MS;
      if (!(error instanceof errors.JWSSignatureVerificationFailed) || !mayRefetch) throw error;
      refetchedAtMs = nowMs();
      await keys.reload();
      await compactVerify(token, keys, options);
    }
  }

  async function read(token: string): Promise<Claims | null> {
    try {
      await verify(token);
      const { sub = "", exp = 0 } = decodeJwt(token);
      return { subject: sub, expiresAtMs: exp * SECOND_MS };
    } catch {
      // Nobody's token, or keys that cannot be had now: the library would find no session in it, either.
      return null;
    }
  }

  return async (jar: CookieJar): Promise<boolean> => {
    const atMs = nowMs();
    let ending: Claims | null = null;
    for (const name of ["access_token", "id_token"]) {
      const token = tokenIn(jar, name);
      if (token === null) continue;
      const claims = await read(token);
      if (claims === null) return false;
      if (claims.expiresAtMs - atMs <= RENEW_BELOW_MS) ending = claims;
    }
    if (ending === null) return true;
    if (tokenIn(jar, "refresh_token") === null) return false;
    if (renewals.waitMs(ending.subject, atMs) > 0) return false;
    renewals.count(ending.subject, atMs);
    return true;
  };
}
