import type { ConvexReactClient, ConvexReactClientOptions } from "convex/react";
import { WarningClient } from "../queries/warning-client.ts";

/** Adds the session's id to every call, so that the backend can refuse the call after a sign-out. */
export function createSessionClient(
  convexUrl: string,
  sessionId: string | undefined,
  options: ConvexReactClientOptions,
): ConvexReactClient {
  const client = new WarningClient(convexUrl, options);
  const { watchQuery, mutation, action } = client;
  const withId = <Rest extends unknown[]>(rest: Rest): Rest =>
    [{ ...(rest[0] as object), sessionId }, ...rest.slice(1)] as Rest;
  client.watchQuery = (query, ...rest) => watchQuery(query, ...withId(rest));
  client.mutation = (reference, ...rest) => mutation(reference, ...withId(rest));
  client.action = (reference, ...rest) => action(reference, ...withId(rest));
  return client;
}
