import { v } from "convex/values";
import { requireKeyUnlessOperator, serverQuery } from "../lib/functions";

/** The account that owns a key, or null for a service key or an operator key. Throws `unauthorized` for any other. */
export const owner = serverQuery({
  args: { hash: v.string() },
  returns: v.union(v.string(), v.null()),
  handler: async (ctx, { hash }) => (await requireKeyUnlessOperator(ctx, hash))?.accountId ?? null,
});
