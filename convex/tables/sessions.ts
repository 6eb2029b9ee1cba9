import { defineTable } from "convex/server";
import { v } from "convex/values";

export const sessionTables = {
  /** Sign-ins with the operator key. A token is accepted only while its row exists. Written by operatorSessions.ts. */
  operatorSessions: defineTable({
    /** The operator key that opened the session, so that replacing the key ends it. */
    keyHash: v.string(),
  }),
};
