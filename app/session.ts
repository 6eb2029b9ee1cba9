import "../lib/server/auth/sign-in-environment.ts";
import { headers } from "next/headers";
import { grantsOperator } from "../lib/providers/kinde/permissions.ts";
import { findSessionOperator } from "../lib/server/auth/operator-session.ts";
import { readSessionToken } from "../lib/server/auth/session-token.ts";
import { processDeps } from "../lib/server/process-deps.ts";
import { isStandalone } from "../lib/server/site.ts";

/** Who is signed in, for pages behind proxy.ts, which has renewed and checked the tokens of this request. */
export interface Session {
  /** Of the provider: what is signed by this person has it. */
  readonly userId: string;
  readonly name: string;
  readonly email: string | null;
  readonly isOperator: boolean;
  readonly isReadOnly: boolean;
  readonly accessToken: string;
}

/** Null when the request carries no valid tokens, which behind proxy.ts means that it was asked for by a mistake. */
export async function readSession(): Promise<Session | null> {
  // Read first: it tells the build that the page depends on the request.
  const token = readSessionToken({ headers: await headers() });
  if (!isStandalone(process.env)) return await readKindeSession();
  const operator = await findSessionOperator(token, processDeps());
  if (token === null || operator === null) return null;
  const { actor: userId, name = "Operator", role } = operator;
  return { userId, name, email: null, isOperator: true, isReadOnly: role !== "admin", accessToken: token };
}

async function readKindeSession(): Promise<Session | null> {
  // The sign-in library cannot load without a tenant.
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
  };
}
