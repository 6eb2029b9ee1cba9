import { defineTable } from "convex/server";
import { v } from "convex/values";

export const operatorRoleValidator = v.union(v.literal("admin"), v.literal("read_only"));

export const sessionTables = {
  /** Browsers that signed in with Kinde, and one ended session for each user who has signed out. Written by sessions.ts. */
  sessions: defineTable({ sessionId: v.string(), kindeUserId: v.string(), isEnded: v.boolean() })
    .index("by_session_id", ["sessionId"])
    .index("by_user", ["kindeUserId", "isEnded"]),

  /** Sign-ins with an operator key. A token is accepted only while its row exists. Written by operatorSessions.ts. */
  operatorSessions: defineTable({
    /** The hash of the key that opened the session. Revoking or replacing that key ends the session. */
    keyHash: v.string(),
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
