import { useConvexAuth, useQueries } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { ConvexError } from "convex/values";
import { api } from "../../../convex/_generated/api";
import type { ContractError } from "../../../lib/shared/errors.ts";

type Me = FunctionReturnType<typeof api.signIn.me>;

const READ_ME = { me: { query: api.signIn.me, args: {} } };
const NO_QUERIES = {};

/** Reads the user's account outside `AccountGate`, where the end of the session is a state and not an error. */
export function useMe(): { me: Me | undefined; hasEnded: boolean } {
  const { isLoading, isAuthenticated } = useConvexAuth();
  const { me }: { me?: Me | Error } = useQueries(isAuthenticated ? READ_ME : NO_QUERIES);
  if (!(me instanceof Error)) return { me, hasEnded: !isLoading && !isAuthenticated };
  if (me instanceof ConvexError && (me.data as ContractError).code === "unauthorized")
    return { me: undefined, hasEnded: true };
  throw me;
}
