/**
 * Sign-in with the operator key (`--standalone`). The token is kept in the cookie that a Kinde session would use, so the
 * screens, `/api/session` and downloads treat both kinds of session alike.
 */
import { stringifySetCookie } from "cookie";
import { z } from "zod";
import { errorResponse } from "../api/error-response.ts";
import { convexApi } from "../backend/convex-functions.ts";
import { findPrefetchHeader } from "../../rules/links/classify.ts";
import { SECOND_MS } from "../../shared/durations.ts";
import { OPERATOR_SESSION_MS } from "../../shared/operator-token.ts";
import { problemResponse } from "../api/responses.ts";
import { BackendError } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import type { PlainRequest, PlainResponse } from "../http/messages.ts";
import { NO_STORE, PREFETCH_REFUSED, SIGN_OUT_FAILED_PAGE } from "../http/notice-page.ts";
import { readSmallBody } from "../http/small-body.ts";
import { isHttpSite, OPERATOR_SIGN_IN_PATH } from "../site.ts";
import { hashApiKey } from "./api-keys.ts";
import { hasOperatorSession, isBackendRefusal, validOperatorTokenOrNull } from "./operator-session.ts";
import { signOperatorToken } from "./operator-token.ts";
import { isSameOriginAction, isSameOriginRequest } from "./session-token.ts";

const signInBody = z.object({ key: z.string().trim().min(1) });

const KEY_NOT_TRUSTED =
  "The key is correct, but the Convex deployment does not accept this server's sessions. " +
  "Set HOLDFAST_OPERATOR_JWKS on the deployment to the value that the server prints at start.";

/** `POST /api/auth/login` with `{"key": "hf_op_…"}`. */
export async function signIn(request: PlainRequest, deps: ServerDeps): Promise<PlainResponse> {
  if (!isSameOriginAction(request)) return problemResponse("forbidden", "Sign in from a page of this site.");
  const body = await readSmallBody(request);
  const parsed = signInBody.safeParse(body.kind === "read" ? body.json : undefined);
  if (!parsed.success) return wrongKey();
  try {
    const caller = { kind: "key", keyHash: hashApiKey(parsed.data.key) } as const;
    const sessionId = await deps.convex.mutation(convexApi.operatorSessions.open, {}, caller);
    const token = await signOperatorToken(deps.serverSecret, sessionId, deps.nowMs());
    if (!(await hasOperatorSession(token, deps))) return problemResponse("unavailable", KEY_NOT_TRUSTED);
    // A browser has one session, so that its sign-out also ends copies of its older cookie.
    await closeSessionOf(request, deps);
    return { status: 204, headers: cookieHeaders(token, OPERATOR_SESSION_MS), text: null };
  } catch (error) {
    if (isBackendRefusal(error)) return wrongKey();
    return errorResponse(error, deps, { method: "POST", body: undefined, repeatAdvice: "Try again." });
  }
}

/** `GET /api/auth/login`, which the screens link to when a session has ended. */
export function showSignIn(request: PlainRequest): PlainResponse {
  const next = new URL(request.url).searchParams.get("post_login_redirect_url") ?? "/ops";
  return redirect(`${OPERATOR_SIGN_IN_PATH}?${new URLSearchParams({ next })}`);
}

/** `GET /api/auth/logout`. The cookie stays if the session could not be ended, so that the operator can try again. */
export async function signOut(request: PlainRequest, deps: ServerDeps): Promise<PlainResponse> {
  if (!isSameOriginRequest(request)) return redirect("/");
  if (findPrefetchHeader(request.headers) !== null) return PREFETCH_REFUSED;
  try {
    await closeSessionOf(request, deps);
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    return SIGN_OUT_FAILED_PAGE;
  }
  return redirect(OPERATOR_SIGN_IN_PATH, cookieHeaders("", 0));
}

/** Ends the session of the request's cookie. The backend refuses one that has ended already. */
async function closeSessionOf(request: PlainRequest, deps: ServerDeps): Promise<void> {
  const accessToken = await validOperatorTokenOrNull(deps.readSessionToken(request), deps);
  if (accessToken === null) return;
  try {
    await deps.convex.mutation(convexApi.operatorSessions.close, {}, { kind: "session", accessToken });
  } catch (error) {
    if (!isBackendRefusal(error)) throw error;
  }
}

const wrongKey = (): PlainResponse => problemResponse("unauthorized", "This is not the operator key.");

function redirect(location: string, headers: Record<string, string> = {}): PlainResponse {
  return { status: 303, headers: { "cache-control": NO_STORE, location, ...headers }, text: null };
}

function cookieHeaders(token: string, lifeMs: number): Record<string, string> {
  const cookie = stringifySetCookie({
    name: "access_token",
    value: token,
    path: "/",
    httpOnly: true,
    sameSite: "lax",
    secure: !isHttpSite(process.env.KINDE_SITE_URL),
    maxAge: lifeMs / SECOND_MS,
  });
  return { "cache-control": NO_STORE, "set-cookie": cookie };
}
