import { v } from "convex/values";
import { restoredAtMs } from "../../lib/rules/billing/restore-time";
import type { Doc } from "../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../_generated/server";

/**
 * Decides whether a session is open. Convex hides a Kinde token's `jti` and `iat`, so a function cannot tell one user's
 * tokens apart. Each browser therefore gets a random session id at sign-in, and sends it with every call.
 */

type Reader = Pick<QueryCtx, "db">;

export const sessionArgs = { sessionId: v.optional(v.string()) };

export async function findSession(ctx: Reader, sessionId?: string): Promise<Doc<"sessions"> | null> {
  if (sessionId === undefined) return null;
  return await ctx.db
    .query("sessions")
    .withIndex("by_session_id", (q) => q.eq("sessionId", sessionId))
    .unique();
}

export function isOpenFor(session: Doc<"sessions"> | null, kindeUserId: string): boolean {
  return session?.kindeUserId === kindeUserId && !session.isEnded && !predatesRestore(session);
}

/** A restore ends every session, because a backup lacks the sign-outs that came after it. */
export function predatesRestore(session: Doc<"sessions" | "operatorSessions">): boolean {
  return (session.restoredAtMs ?? session._creationTime) < restoredAtMs(process.env);
}

/** Returns the fields that keep a new session open if the time of the last restore is ahead of this clock. */
export function restoreFields(nowMs: number): { restoredAtMs?: number } {
  const atMs = restoredAtMs(process.env);
  return atMs > nowMs ? { restoredAtMs: atMs } : {};
}

export async function deleteSessionsOf(ctx: MutationCtx, kindeUserId: string): Promise<void> {
  const sessions = ctx.db.query("sessions").withIndex("by_user", (q) => q.eq("kindeUserId", kindeUserId));
  for (const { _id } of await sessions.collect()) await ctx.db.delete(_id);
}
