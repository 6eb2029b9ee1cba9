import { type Caller, SYSTEM_CALLER } from "../../lib/local-convex/invocation.ts";
import type { LocalBackend, LocalCalls } from "./local-backend.ts";

export const SERVER_SECRET = "a".repeat(64);

/** Opens the user's test session unless it is open, and returns its id. */
export function openSession(backend: Pick<LocalCalls, "mutation">, kindeUserId: string): Promise<string> {
  const sessionId = `session-${kindeUserId}`;
  const args = { serverSecret: SERVER_SECRET, kindeUserId, sessionId, previousId: sessionId };
  return backend.mutation<string>("sessions:open", args);
}

/** Returns a client that calls as a browser whose token has these claims. It signs in before its first call. */
export function signedIn(
  backend: Pick<LocalBackend, "as" | "mutation">,
  claims: { readonly subject: string; readonly issuer?: string } & NonNullable<Caller["identity"]>,
): LocalCalls {
  const { subject, issuer = "test" } = claims;
  const identity = { tokenIdentifier: `${issuer}|${subject}`, issuer, ...claims };
  const calls = backend.as({ ...SYSTEM_CALLER, admin: false, identity });
  let opened: Promise<string> | undefined;
  const withId = async (args?: object) => ({
    sessionId: await (opened ??= openSession(backend, subject)),
    ...args,
  });
  return {
    query: async (path, args) => calls.query(path, await withId(args)),
    mutation: async (path, args) => calls.mutation(path, await withId(args)),
    action: async (path, args) => calls.action(path, await withId(args)),
  };
}
