import { defineTable } from "convex/server";
import { v } from "convex/values";

export const operatorRoleValidator = v.union(v.literal("admin"), v.literal("read_only"));

/** The time of the last restore, if it was ahead of the clock when the session opened. */
const restoredAtMs = v.optional(v.number());

export const sessionTables = {
  /** Browsers that signed in with Kinde. Written by sessions.ts and lib/sessions.ts. */
  sessions: defineTable({
    sessionId: v.string(),
    kindeUserId: v.string(),
    /** Only 0.11.0 wrote true, on one row for each user. A sign-out deletes the row. */
    isEnded: v.boolean(),
    restoredAtMs,
  })
    .index("by_session_id", ["sessionId"])
    .index("by_user", ["kindeUserId", "isEnded"]),

  /** Sign-ins with an operator key. A token is accepted only while its row exists. Written by operatorSessions.ts. */
  operatorSessions: defineTable({
    /** The hash of the key that opened the session. Revoking or replacing that key ends the session. */
    keyHash: v.string(),
    restoredAtMs,
  }),

  /** Named operator keys. The installation's own key is in its environment instead. Written by access/operatorKeys.ts. */
  operatorKeys: defineTable({
    keyHash: v.string(),
    prefix: v.string(),
    name: v.string(),
    role: operatorRoleValidator,
    createdBy: v.string(),
    createdAtMs: v.number(),
    revokedAtMs: v.union(v.number(), v.null()),
  })
    .index("by_key_hash", ["keyHash"])
    .index("by_revoked", ["revokedAtMs"]),
};
