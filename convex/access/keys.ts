import { v } from "convex/values";
import { findApiKey, recordKeyUse, requireKnownKey } from "../lib/callers";
import { serverMutation, serverQuery } from "../lib/functions";

export const experimental_reuseContext = true;

/**
 * Identifies the owner of a key. Returns the account id for a customer key or job key, null for a service key, and the key's own
 * hash for an operator key. Throws `unauthorized` for an unknown or revoked key.
 */
export const owner = serverQuery({
  args: { hash: v.string() },
  returns: v.union(v.string(), v.null()),
  handler: async (ctx, { hash }) => {
    const key = await requireKnownKey(ctx, hash);
    return key === null ? hash : key.accountId;
  },
});

/** Records that an API key was used by a query or an action, which cannot write. Any other hash changes nothing. */
export const recordUse = serverMutation({
  args: { hash: v.string() },
  returns: v.null(),
  handler: async (ctx, { hash }) => {
    const key = await findApiKey(ctx, hash);
    if (key !== null && key.revokedAtMs === null) await recordKeyUse(ctx, key);
    return null;
  },
});
