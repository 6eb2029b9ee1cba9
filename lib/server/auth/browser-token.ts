import { SECOND_MS } from "../../shared/durations.ts";
import type { PlainRequest } from "../http/messages.ts";
import { NO_STORE } from "../http/notice-page.ts";
import { logLine, processDeps } from "../process-deps.ts";
import { tokenCookieLines } from "./session-cookies.ts";
import { readSessionStatus, type SessionStatus } from "./session-record.ts";
import { expiryMsOf, type Renewal, type RenewalDeps, renewSession } from "./session-renewal.ts";
import { isSameOriginAction, readSessionToken, readTokenCookie } from "./session-token.ts";
import { readSmallBody } from "../http/small-body.ts";

/** A token with less time left than this is renewed instead of returned, so that it cannot expire during a call. */
const RENEW_BELOW_MS = 20_000;

interface BrowserToken {
  readonly accessToken: string;
  readonly expiresAtMs: number;
}

/**
 * The result of asking for permission to send one token renewal request to the identity provider.
 * - `turn`: the caller may send the request, and must then call `end`.
 * - `wait`: the client is rate limited.
 * - `busy`: the request waited too long behind other renewals.
 */
export type RenewalSlot =
  | { readonly kind: "turn"; readonly end: (hasFailed: boolean) => void }
  | { readonly kind: "wait"; readonly waitMs: number }
  | { readonly kind: "busy" };

export interface BrowserTokenDeps extends RenewalDeps {
  readonly nowMs: () => number;
  /**
   * Asks the server's per-client rate limiter for permission to renew. By default there is no limiter, and every
   * request may renew.
   */
  readonly takeSlot: () => Promise<RenewalSlot>;
  /** Whether the rate limiter allows a call of `sessionStatus`. */
  readonly mayCheck: () => boolean;
  readonly sessionStatus: (request: PlainRequest, accessToken: string) => Promise<SessionStatus>;
}

export const processPorts: BrowserTokenDeps = {
  env: process.env,
  fetch: (...requested) => fetch(...requested),
  log: logLine,
  nowMs: Date.now,
  takeSlot: () => Promise.resolve({ kind: "turn", end: () => undefined }),
  mayCheck: () => true,
  sessionStatus: (request, accessToken) => readSessionStatus(request, accessToken, processDeps()),
};

/**
 * Returns the signed-in browser's access token. It renews the token if the body is `{"force": true}` or the token is
 * about to expire. Only a same-origin POST is accepted, so that no link or other site can use up a refresh token.
 *
 * The UI treats 401 as the end of the session. So 401 is returned only if there is no session, after a sign-out, or
 * if the token has expired and the provider refuses to renew it.
 *
 * An unexpired token is returned even if the provider refuses to renew it, because the browser's refresh token may
 * merely be outdated. That happens if the user leaves a page before the new refresh token arrives.
 */
export async function handleBrowserToken(
  request: PlainRequest,
  given: Partial<BrowserTokenDeps> = {},
): Promise<Response> {
  const ports = { ...processPorts, ...given };
  if (!isSameOriginAction(request, ports.env)) return refuse(403, "forbidden");
  const body = await readSmallBody(request);
  if (body.kind === "too_large") return refuse(413, "too_large");
  const signedOut = (): Response =>
    refuse(401, "unauthorized", { cookieLines: tokenCookieLines(request, null, ports.env) });
  // A token whose session cannot be checked now is returned, because every function checks the session again.
  const tokenResponse = async (token: BrowserToken, options?: ResponseOptions): Promise<Response> =>
    ports.mayCheck() && (await ports.sessionStatus(request, token.accessToken)) === "ended"
      ? signedOut()
      : respond(200, token, options);
  const kept = storedToken(request, ports.nowMs());
  if (kept !== null && !isForced(body.json)) return tokenResponse(kept);
  const refreshToken = readTokenCookie(request, "refresh_token");
  if (refreshToken === null) return kept === null ? refuse(401, "unauthorized") : tokenResponse(kept);

  const slot = await ports.takeSlot();
  if (slot.kind !== "turn") {
    if (kept !== null) return tokenResponse(kept);
    return slot.kind === "wait" ? refuse(429, "too_many_requests", slot) : unavailable();
  }
  let renewal: Renewal = { kind: "unclear" };
  try {
    renewal = await renewSession(refreshToken, ports);
  } finally {
    slot.end(renewal.kind !== "renewed");
  }
  if (renewal.kind === "renewed") {
    const { tokens, expiresAtMs } = renewal;
    const cookieLines = tokenCookieLines(request, tokens, ports.env);
    return tokenResponse({ accessToken: tokens.access_token, expiresAtMs }, { cookieLines });
  }
  if (kept !== null) return tokenResponse(kept);
  return renewal.kind === "refused" ? signedOut() : unavailable();
}

function storedToken(request: PlainRequest, nowMs: number): BrowserToken | null {
  const accessToken = readSessionToken(request);
  const expiresAtMs = accessToken === null ? null : expiryMsOf(accessToken);
  if (accessToken === null || expiresAtMs === null || expiresAtMs - nowMs <= RENEW_BELOW_MS) return null;
  return { accessToken, expiresAtMs };
}

function isForced(json: unknown): boolean {
  return typeof json === "object" && json !== null && "force" in json && json.force === true;
}

interface ResponseOptions {
  readonly cookieLines?: readonly string[];
  readonly waitMs?: number;
}

const refuse = (status: number, code: string, options?: ResponseOptions): Response =>
  respond(status, { code }, options);
const unavailable = (): Response => refuse(503, "unavailable", { waitMs: SECOND_MS });

/** Builds a response that must not be cached, because it belongs to one session. */
function respond(status: number, body: object, { cookieLines = [], waitMs }: ResponseOptions = {}): Response {
  const headers = new Headers({ "cache-control": NO_STORE });
  for (const line of cookieLines) headers.append("set-cookie", line);
  if (waitMs !== undefined) headers.set("retry-after", String(Math.max(1, Math.ceil(waitMs / SECOND_MS))));
  return Response.json(body, { status, headers });
}
