/** Holdfast's own record of the sessions of Kinde's users. Kinde's tokens stay valid after a sign-out. */
import { decodeJwt, errors } from "jose";
import { type CallResult, convexApi } from "../backend/convex-functions.ts";
import { BackendError } from "../backend/convex.ts";
import { retryAbortedCall } from "../backend/conflict-retry.ts";
import type { ServerDeps } from "../deps.ts";
import type { PlainRequest } from "../http/messages.ts";
import { readSessionId } from "./session-token.ts";

type Request = Pick<PlainRequest, "headers">;

export type SessionStatus = CallResult<typeof convexApi.sessions.status> | "unavailable";

/** Opens a session for a token that Kinde has just issued. Returns its id, or null if the database is unavailable. */
export function openSession(request: Request, accessToken: string, deps: ServerDeps): Promise<string | null> {
  const args = {
    kindeUserId: userOf(accessToken),
    sessionId: deps.newId(),
    previousId: readSessionId(request),
  };
  return callOrNull("session_not_opened", deps, () => deps.convex.mutation(convexApi.sessions.open, args));
}

/** Ends the request's session. Returns false if the database is unavailable. */
export async function endSession(request: Request, deps: ServerDeps): Promise<boolean> {
  const sessionId = readSessionId(request);
  if (sessionId === undefined) return true;
  const end = () => deps.convex.mutation(convexApi.sessions.end, { sessionId }).then(() => true);
  return (await callOrNull("session_not_ended", deps, end)) ?? false;
}

/** Returns the status of the request's session for the user that a token names. It does not verify the token. */
export async function readSessionStatus(
  request: Request,
  accessToken: string,
  deps: ServerDeps,
): Promise<SessionStatus> {
  const args = { kindeUserId: userOf(accessToken), sessionId: readSessionId(request) };
  const read = () => deps.convex.query(convexApi.sessions.status, args);
  return (await callOrNull("session_check_failed", deps, read)) ?? "unavailable";
}

function userOf(accessToken: string): string {
  try {
    const { sub } = decodeJwt(accessToken);
    return typeof sub === "string" ? sub : "";
  } catch (error) {
    if (error instanceof errors.JWTInvalid) return "";
    throw error;
  }
}

async function callOrNull<Result>(
  failedEvent: string,
  deps: ServerDeps,
  call: () => Promise<Result>,
): Promise<Result | null> {
  try {
    return await retryAbortedCall(call, deps);
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    deps.log({ event: failedEvent, message: error.message });
    return null;
  }
}
