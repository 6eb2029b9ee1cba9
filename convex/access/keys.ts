import { v } from "convex/values";
import { isOperatorKey, requireLiveKey, serverQuery } from "../lib/functions";

/** The account that owns a key, or null for a service key or an operator key. Throws `unauthorized` for any other. */
export const owner = serverQuery({
  args: { hash: v.string() },
  returns: v.union(v.string(), v.null()),
  handler: async (ctx, { hash }) =>
    isOperatorKey(hash) ? null : (await requireLiveKey(ctx, hash)).accountId,
});
