import "../lib/server/auth/sign-in-environment.ts";
import { headers } from "next/headers";
import { grantsOperator } from "../lib/shared/operator-token.ts";
import { findSessionOperator } from "../lib/server/auth/operator-session.ts";
import { readSessionId, readSessionToken } from "../lib/server/auth/session-token.ts";
import { processDeps } from "../lib/server/process-deps.ts";
import { isStandalone } from "../lib/server/site.ts";

/** The signed-in user, for pages behind proxy.ts, which has already renewed and verified the request's tokens. */
export interface Session {
  /** The user's id at the sign-in provider. The user's decisions are recorded under it. */
  readonly userId: string;
  readonly name: string;
  readonly email: string | null;
  readonly isOperator: boolean;
  readonly isReadOnly: boolean;
  readonly accessToken: string;
  /** Send it with every Convex call that carries the token. An operator key's session has none. */
  readonly sessionId?: string;
}

/**
 * Returns the request's session, or null if the request has no valid tokens. On a page that proxy.ts guards, null
 * indicates a programming error.
 */
export async function readSession(): Promise<Session | null> {
  // Read the headers first, because that marks the page as dynamic during the build.
  const request = { headers: await headers() };
  if (!isStandalone(process.env)) return await readKindeSession(readSessionId(request));
  const token = readSessionToken(request);
  const operator = await findSessionOperator(token, processDeps());
  if (token === null || operator === null) return null;
  const { actor: userId, name = "Operator", role } = operator;
  return { userId, name, email: null, isOperator: true, isReadOnly: role !== "admin", accessToken: token };
}

async function readKindeSession(sessionId: string | undefined): Promise<Session | null> {
  // Imported on demand, because the sign-in library fails to load without a Kinde tenant.
  const { getKindeServerSession } = await import("@kinde-oss/kinde-auth-nextjs/server");
  const kinde = getKindeServerSession();
  const [user, accessToken, claims] = await Promise.all([
    kinde.getUser(),
    kinde.getAccessTokenRaw(),
    kinde.getAccessToken(),
  ]);
  if (user === null || accessToken === null || claims === null) return null;
  const name = [user.given_name, user.family_name].filter((part) => part !== null && part !== "").join(" ");
  return {
    userId: claims.sub,
    name: name === "" ? (user.email ?? "Customer") : name,
    email: user.email,
    isOperator: grantsOperator(claims.permissions),
    isReadOnly: false,
    accessToken,
    sessionId,
  };
}
