import { type Infer, v } from "convex/values";
import { OPERATOR_ISSUER, OPERATOR_KEY_ACTOR } from "../../lib/shared/operator-token";
import { equalInConstantTime } from "../../lib/shared/secrets";
import type { Doc } from "../_generated/dataModel";
import type { QueryCtx } from "../_generated/server";
import { operatorRoleValidator } from "../tables/sessions";

/** Finds the operator behind a key or a session. The builders in functions.ts decide what that operator may call. */

export const operatorValidator = v.object({
  /** For the audit log. */
  actor: v.string(),
  role: operatorRoleValidator,
  /** The name of a named key. */
  name: v.optional(v.string()),
});
export type Operator = Infer<typeof operatorValidator>;

type Reader = Pick<QueryCtx, "db">;

/** The named key with this hash, revoked or not. */
export function findNamedKey(ctx: Reader, keyHash: string): Promise<Doc<"operatorKeys"> | null> {
  return ctx.db
    .query("operatorKeys")
    .withIndex("by_key_hash", (q) => q.eq("keyHash", keyHash))
    .unique();
}

/** Null unless the hash is that of the installation's own key or of an active named key. */
export async function findOperator(ctx: Reader, keyHash: string): Promise<Operator | null> {
  const expected = process.env.HOLDFAST_OPERATOR_KEY_HASH ?? "";
  if (expected !== "" && equalInConstantTime(expected, keyHash))
    return { actor: OPERATOR_KEY_ACTOR, role: "admin" };
  const key = await findNamedKey(ctx, keyHash);
  if (key === null || key.revokedAtMs !== null) return null;
  return { actor: `${OPERATOR_KEY_ACTOR} ${key.name}`, role: key.role, name: key.name };
}

/** The session that the caller's token names, if the token was issued for an operator key. */
export async function operatorSessionId(ctx: Pick<QueryCtx, "auth">): Promise<string | null> {
  const identity = await ctx.auth.getUserIdentity();
  return identity?.issuer === OPERATOR_ISSUER ? identity.subject : null;
}

/** Null after a sign-out, and once the session's key has been revoked or replaced. */
export async function findSessionOperator(ctx: Reader, sessionId: string): Promise<Operator | null> {
  const id = ctx.db.normalizeId("operatorSessions", sessionId);
  const session = id === null ? null : await ctx.db.get(id);
  return session === null ? null : await findOperator(ctx, session.keyHash);
}
