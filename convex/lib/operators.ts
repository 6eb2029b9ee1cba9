import { type Infer, v } from "convex/values";
import { OPERATOR_ISSUER, OPERATOR_KEY_ACTOR } from "../../lib/shared/operator-token";
import { equalInConstantTime } from "../../lib/shared/secrets";
import type { Doc } from "../_generated/dataModel";
import type { QueryCtx } from "../_generated/server";
import { operatorRoleValidator } from "../tables/sessions";
import { predatesRestore } from "./sessions";

/** Finds the operator behind a key or a session. The builders in functions.ts decide what that operator may call. */

export const operatorValidator = v.object({
  /** The name that the audit log shows for this operator. */
  actor: v.string(),
  role: operatorRoleValidator,
  /** The name of the operator key. The installation's main key, which is set in the environment, has no name. */
  name: v.optional(v.string()),
});
export type Operator = Infer<typeof operatorValidator>;

type Reader = Pick<QueryCtx, "db">;

/** Finds the named operator key with this hash, even if it is revoked. */
export function findNamedOperatorKey(ctx: Reader, keyHash: string): Promise<Doc<"operatorKeys"> | null> {
  return ctx.db
    .query("operatorKeys")
    .withIndex("by_key_hash", (q) => q.eq("keyHash", keyHash))
    .unique();
}

/**
 * Finds the operator for a key hash. Returns null unless the hash matches the installation's own key or an active named
 * key.
 */
export async function findOperator(ctx: Reader, keyHash: string): Promise<Operator | null> {
  const expected = process.env.HOLDFAST_OPERATOR_KEY_HASH ?? "";
  if (expected !== "" && equalInConstantTime(expected, keyHash))
    return { actor: OPERATOR_KEY_ACTOR, role: "admin" };
  const key = await findNamedOperatorKey(ctx, keyHash);
  if (key === null || key.revokedAtMs !== null) return null;
  return { actor: `${OPERATOR_KEY_ACTOR} ${key.name}`, role: key.role, name: key.name };
}

/** Returns the session id in the caller's token, or null unless the caller signed in with an operator key. */
export async function operatorSessionId(ctx: Pick<QueryCtx, "auth">): Promise<string | null> {
  const identity = await ctx.auth.getUserIdentity();
  return identity?.issuer === OPERATOR_ISSUER ? identity.subject : null;
}

/** Finds the operator of a session. Returns null after a sign-out or a restore, or if its key was revoked or replaced. */
export async function findSessionOperator(ctx: Reader, sessionId: string): Promise<Operator | null> {
  const id = ctx.db.normalizeId("operatorSessions", sessionId);
  const session = id === null ? null : await ctx.db.get(id);
  return session === null || predatesRestore(session) ? null : await findOperator(ctx, session.keyHash);
}
