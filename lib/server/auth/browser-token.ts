import { SECOND_MS } from "../../shared/durations.ts";
import type { PlainRequest } from "../http/messages.ts";
import { NO_STORE } from "../http/notice-page.ts";
import { logLine } from "../process-deps.ts";
import { tokenCookieLines } from "./session-cookies.ts";
import { expiryMsOf, type Renewal, type RenewalPorts, renewSession } from "./session-renewal.ts";
import { isOwnAct, readSessionToken, readTokenCookie } from "./session-token.ts";
import { readSmallBody } from "../http/small-body.ts";

/** Tokens with less left than this are renewed rather than handed out: a call that is on its way must not be late. */
const RENEW_BELOW_MS = 20_000;

interface BrowserToken {
  readonly accessToken: string;
  readonly expiresAtMs: number;
}

/** The right to ask the provider once; whoever has it tells how that ended. `busy`: others took too long with theirs. */
export type RenewalTurn =
  | { readonly kind: "turn"; readonly end: (hasFailed: boolean) => void }
  | { readonly kind: "wait"; readonly waitMs: number }
  | { readonly kind: "busy" };

export interface BrowserTokenPorts extends RenewalPorts {
  readonly nowMs: () => number;
  /** The front door's, which knows the client. Without one everybody may ask. */
  readonly takeTurn: () => Promise<RenewalTurn>;
}

const processPorts: BrowserTokenPorts = {
  env: process.env,
  fetch: (...asked) => fetch(...asked),
  log: logLine,
  nowMs: Date.now,
  takeTurn: () => Promise.resolve({ kind: "turn", end: () => undefined }),
};

/**
 * Hands the signed-in browser its access token, renewed when `{"force": true}` asks for it or little of its life is
 * left. A POST from this origin only: nothing that a link or another site can start spends a refresh token.
 *
 * 401 says that the session is over, and the screens believe it. So it is the answer only where there is no session, or
 * where the provider does not renew one whose token has ended. Until then the token that is kept serves, also when the
 * provider refuses: the page may have been left before the answer that replaced the refresh token came.
 */
export async function answerBrowserToken(
  request: PlainRequest,
  given: Partial<BrowserTokenPorts> = {},
): Promise<Response> {
  const ports = { ...processPorts, ...given };
  if (!isOwnAct(request, ports.env)) return refuse(403, "forbidden");
  const body = await readSmallBody(request);
  if (body.kind === "too_large") return refuse(413, "too_large");
  const kept = keptToken(request, ports.nowMs());
  if (kept !== null && !asksForNew(body.json)) return handOut(kept);
  const refreshToken = readTokenCookie(request, "refresh_token");
  if (refreshToken === null) return kept === null ? refuse(401, "unauthorized") : handOut(kept);

  const turn = await ports.takeTurn();
  if (turn.kind !== "turn") {
    if (kept !== null) return handOut(kept);
    return turn.kind === "wait" ? refuse(429, "too_many_requests", turn) : unavailable();
  }
  let renewal: Renewal = { kind: "unclear" };
  try {
    renewal = await renewSession(refreshToken, ports);
  } finally {
    turn.end(renewal.kind !== "renewed");
  }
  if (renewal.kind === "renewed") {
    const { tokens, expiresAtMs } = renewal;
    const cookieLines = tokenCookieLines(request, tokens, ports.env);
    return handOut({ accessToken: tokens.access_token, expiresAtMs }, { cookieLines });
  }
  if (kept !== null) return handOut(kept);
  return renewal.kind === "refused"
    ? refuse(401, "unauthorized", { cookieLines: tokenCookieLines(request, null, ports.env) })
    : unavailable();
}

function keptToken(request: PlainRequest, nowMs: number): BrowserToken | null {
  const accessToken = readSessionToken(request);
  const expiresAtMs = accessToken === null ? null : expiryMsOf(accessToken);
  if (accessToken === null || expiresAtMs === null || expiresAtMs - nowMs <= RENEW_BELOW_MS) return null;
  return { accessToken, expiresAtMs };
}

function asksForNew(json: unknown): boolean {
  return typeof json === "object" && json !== null && "force" in json && json.force === true;
}

interface More {
  readonly cookieLines?: readonly string[];
  readonly waitMs?: number;
}

const handOut = (token: BrowserToken, more?: More): Response => answer(200, token, more);
const refuse = (status: number, code: string, more?: More): Response => answer(status, { code }, more);
const unavailable = (): Response => refuse(503, "unavailable", { waitMs: SECOND_MS });

/** It belongs to one session and one moment. */
function answer(status: number, body: object, { cookieLines = [], waitMs }: More = {}): Response {
  const headers = new Headers({ "cache-control": NO_STORE });
  for (const line of cookieLines) headers.append("set-cookie", line);
  if (waitMs !== undefined) headers.set("retry-after", String(Math.max(1, Math.ceil(waitMs / SECOND_MS))));
  return Response.json(body, { status, headers });
}
