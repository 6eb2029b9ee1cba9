import { convexApi } from "../backend/convex-functions.ts";
import { BackendError } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import { isOperatorToken } from "./operator-token.ts";

/** The token, if this server signed it. Forged and expired tokens therefore cost no database call. */
export async function signedOperatorToken(token: string | null, deps: ServerDeps): Promise<string | null> {
  return token !== null && (await isOperatorToken(deps.serverSecret, token, deps.nowMs())) ? token : null;
}

/** Whether the token belongs to an open session of the operator key. Throws `BackendError` if the database cannot tell. */
export async function hasOperatorSession(token: string | null, deps: ServerDeps): Promise<boolean> {
  const accessToken = await signedOperatorToken(token, deps);
  if (accessToken === null) return false;
  try {
    await deps.convex.query(convexApi.operatorSessions.verify, {}, { kind: "session", accessToken });
    return true;
  } catch (error) {
    if (isRefusal(error)) return false;
    throw error;
  }
}

export const isRefusal = (error: unknown): boolean =>
  error instanceof BackendError && error.fault === "refused";
