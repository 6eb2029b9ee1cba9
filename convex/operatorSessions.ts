import { v } from "convex/values";

import { internalQuery } from "./_generated/server";
import {
  operatorMutation,
  operatorQuery,
  operatorSessionId,
  refuse,
  requireOperatorSession,
} from "./lib/functions";

/** Sessions that expired without a sign-out are removed as newer ones push them past this number. */
const SESSIONS_MAX = 100;

/** Needs the operator key itself, so a session cannot prolong itself. */
export const open = operatorMutation({
  args: {},
  returns: v.id("operatorSessions"),
  handler: async (ctx) => {
    if (ctx.keyHash === null) refuse("forbidden", "The operator key is required");
    const sessions = await ctx.db.query("operatorSessions").order("desc").take(SESSIONS_MAX);
    const oldest = sessions[SESSIONS_MAX - 1];
    if (oldest !== undefined) await ctx.db.delete(oldest._id);
    return await ctx.db.insert("operatorSessions", { keyHash: ctx.keyHash });
  },
});

/** Throws unless the caller is an operator. */
export const verify = operatorQuery({ args: {}, returns: v.null(), handler: () => null });

/** Ends the caller's own session. */
export const close = operatorMutation({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    const sessionId = await operatorSessionId(ctx);
    if (sessionId !== null) await ctx.db.delete(await requireOperatorSession(ctx, sessionId));
    return null;
  },
});

/** For actions, which cannot read the database. */
export const requireOpen = internalQuery({
  args: { sessionId: v.string() },
  returns: v.id("operatorSessions"),
  handler: (ctx, { sessionId }) => requireOperatorSession(ctx, sessionId),
});
