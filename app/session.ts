import "../lib/server/auth/sign-in-environment.ts";
import { getKindeServerSession } from "@kinde-oss/kinde-auth-nextjs/server";
import { grantsOperator } from "../lib/kinde/permissions.ts";

/** Who is signed in, for pages behind proxy.ts, which has renewed and checked the tokens of this request. */
export interface Session {
  /** Of the provider: what is signed by this person has it. */
  readonly userId: string;
  readonly name: string;
  readonly email: string | null;
  readonly isOperator: boolean;
  readonly accessToken: string;
}

/** Null when the request carries no valid tokens, which behind proxy.ts means that it was asked for by a mistake. */
export async function readSession(): Promise<Session | null> {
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
    accessToken,
  };
}
