import { v } from "convex/values";

import { OPERATOR_SESSION_MS } from "../lib/shared/operator-token";
import { equalInConstantTime } from "../lib/shared/secrets";
import { operatorMutation, operatorQuery } from "./lib/functions";
import { refuse } from "./lib/refuse";
import { operatorSessionId } from "./lib/operators";
import { restoreFields } from "./lib/sessions";
import { writeAuditLog } from "./model/records/auditLog";

export const experimental_reuseContext = true;

/**
 * The maximum number of stored sessions. An expired session that was never signed out is deleted only when a new
 * session needs its place.
 */
const SESSIONS_MAX = 100;

/** Opens a session. It requires an operator key, so that a session cannot extend itself. */
export const open = operatorMutation({
  allowReadOnly: true,
  args: {},
  returns: v.id("operatorSessions"),
  handler: async (ctx) => {
    const { actor, role, keyHash } = ctx;
    if (keyHash === null) refuse("forbidden", "The operator key is required");
    const nowMs = Date.now();
    const sessions = await ctx.db.query("operatorSessions").take(SESSIONS_MAX);
    if (sessions.length === SESSIONS_MAX) {
      // Prefer to delete an expired session, or one that was opened with the same key, so that one operator cannot sign
      // out the others.
      const spare = sessions.find(
        (each) =>
          each._creationTime < nowMs - OPERATOR_SESSION_MS || equalInConstantTime(each.keyHash, keyHash),
      );
      await ctx.db.delete((spare ?? sessions[0]!)._id);
    }
    await writeAuditLog(ctx, {
      actor,
      action: "operator_signed_in",
      accountId: null,
      details: { role },
      nowMs,
    });
    return await ctx.db.insert("operatorSessions", { keyHash, ...restoreFields(nowMs) });
  },
});

/** Throws unless the caller is an operator. */
export const verify = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.null(),
  handler: () => null,
});

/** Ends the caller's own session. */
export const close = operatorMutation({
  allowReadOnly: true,
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    const id = ctx.db.normalizeId("operatorSessions", (await operatorSessionId(ctx)) ?? "");
    if (id !== null) await ctx.db.delete(id);
    return null;
  },
});
