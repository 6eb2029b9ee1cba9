import { v } from "convex/values";

import { SESSIONS_PER_USER_MAX } from "../lib/rules/accounts/sessions";
import { internalQuery } from "./_generated/server";
import { requireSignedIn, signedInClaimsValidator } from "./lib/callers";
import { serverMutation, serverQuery } from "./lib/functions";
import { findSessionOperator } from "./lib/operators";
import { findSession, isOpenFor, restoreFields, sessionArgs } from "./lib/sessions";

export const experimental_reuseContext = true;

/** Opens a session after a sign-in, and returns its id. */
export const open = serverMutation({
  args: { kindeUserId: v.string(), sessionId: v.string(), previousId: v.optional(v.string()) },
  returns: v.string(),
  handler: async (ctx, { kindeUserId, sessionId, previousId }) => {
    // A browser has one session, so that its sign-out also ends copies of its older cookies.
    const previous = await findSession(ctx, previousId);
    if (previous !== null) {
      if (isOpenFor(previous, kindeUserId)) return previous.sessionId;
      await ctx.db.delete(previous._id);
    }
    const sessions = await ctx.db
      .query("sessions")
      .withIndex("by_user", (q) => q.eq("kindeUserId", kindeUserId).eq("isEnded", false))
      .take(SESSIONS_PER_USER_MAX);
    if (sessions.length === SESSIONS_PER_USER_MAX) await ctx.db.delete(sessions[0]!._id);
    await ctx.db.insert("sessions", { sessionId, kindeUserId, isEnded: false, ...restoreFields(Date.now()) });
    return sessionId;
  },
});

/** Ends a session. It takes no token, because a browser can sign out after its token has expired. */
export const end = serverMutation({
  args: { sessionId: v.string() },
  returns: v.null(),
  handler: async (ctx, { sessionId }) => {
    const session = await findSession(ctx, sessionId);
    if (session !== null) await ctx.db.delete(session._id);
    return null;
  },
});

/** `kindeUserId` is the subject of the browser's token, which in an operator key's token is the id of its session. */
export const status = serverQuery({
  args: { kindeUserId: v.string(), ...sessionArgs },
  returns: v.union(v.literal("open"), v.literal("ended")),
  handler: async (ctx, { kindeUserId, sessionId }): Promise<"open" | "ended"> => {
    if (isOpenFor(await findSession(ctx, sessionId), kindeUserId)) return "open";
    return (await findSessionOperator(ctx, kindeUserId)) === null ? "ended" : "open";
  },
});

/** Authenticates the caller of an action, which cannot read the database itself. */
export const claimsOf = internalQuery({
  args: sessionArgs,
  returns: signedInClaimsValidator,
  handler: (ctx, { sessionId }) => requireSignedIn(ctx, sessionId),
});
