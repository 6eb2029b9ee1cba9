import { v } from "convex/values";
import { requireKeyUnlessOperator } from "../lib/callers";
import { serverQuery } from "../lib/functions";

export const experimental_reuseContext = true;

/** A key's account, null for a service key, or an operator key's own hash. Throws `unauthorized` for any other. */
export const owner = serverQuery({
  args: { hash: v.string() },
  returns: v.union(v.string(), v.null()),
  handler: async (ctx, { hash }) => {
    const key = await requireKeyUnlessOperator(ctx, hash);
    return key === null ? hash : key.accountId;
  },
});
