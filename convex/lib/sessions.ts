import { type Infer, v } from "convex/values";
import type { Doc } from "../_generated/dataModel";
import type { QueryCtx } from "../_generated/server";

/**
 * Decides whether a Kinde token's session has ended. Convex hides a token's `jti` and `iat`, so a function cannot tell
 * one user's tokens apart. Each browser therefore gets a random session id at sign-in, and sends it with every call.
 */

type Reader = Pick<QueryCtx, "db">;

export const sessionArgs = { sessionId: v.optional(v.string()) };

export const sessionStatusValidator = v.union(v.literal("open"), v.literal("ended"), v.literal("unknown"));

export function findSession(ctx: Reader, sessionId: string): Promise<Doc<"sessions"> | null> {
  return ctx.db
    .query("sessions")
    .withIndex("by_session_id", (q) => q.eq("sessionId", sessionId))
    .unique();
}

export async function hasSignedOut(ctx: Reader, kindeUserId: string): Promise<boolean> {
  const ended = ctx.db
    .query("sessions")
    .withIndex("by_user", (q) => q.eq("kindeUserId", kindeUserId).eq("isEnded", true));
  return (await ended.first()) !== null;
}

/** Once a user has signed out, any token without an open session of that user may be a copy, so it counts as ended. */
export async function sessionStatus(
  ctx: Reader,
  kindeUserId: string,
  sessionId: string | undefined,
): Promise<Infer<typeof sessionStatusValidator>> {
  const session = sessionId === undefined ? null : await findSession(ctx, sessionId);
  if (session?.kindeUserId === kindeUserId && !session.isEnded) return "open";
  return (await hasSignedOut(ctx, kindeUserId)) ? "ended" : "unknown";
}
