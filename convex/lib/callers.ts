import { type Infer, v } from "convex/values";

import { isOrgCode } from "../../lib/rules/accounts/owner";
import { grantsBilling } from "../../lib/providers/kinde/permissions";
import { MINUTE_MS } from "../../lib/shared/durations";
import { grantsOperator, OPERATOR_PERMISSION, OPERATOR_ISSUER } from "../../lib/shared/operator-token";
import { equalInConstantTime } from "../../lib/shared/secrets";

import type { Doc } from "../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../_generated/server";
import { findOperator, findSessionOperator, type Operator, operatorSessionId } from "./operators";
import { refuse } from "./refuse";
import { findSession, isOpenFor, sessionArgs } from "./sessions";

/** Authenticates a caller by the server secret, a key or a token. */

/** The verified claims of a token from the sign-in provider. */
export const signedInClaimsValidator = v.object({
  kindeUserId: v.string(),
  isOperator: v.boolean(),
  orgCode: v.union(v.string(), v.null()),
  canManageBilling: v.boolean(),
});
export type SignedInClaims = Infer<typeof signedInClaimsValidator>;

const SESSION_ENDED = "Your session has ended. Sign in again";

export interface RoleRequirement {
  readonly allowReadOnly?: true;
}

/**
 * The credentials of a call. Holdfast's web server sends `serverSecret` and `keyHash`. A caller with a token sends only
 * `sessionId`.
 */
export const serverCredentialArgs = {
  serverSecret: v.optional(v.string()),
  keyHash: v.optional(v.string()),
  ...sessionArgs,
};

interface ServerCredentials {
  readonly serverSecret?: string;
  readonly keyHash?: string;
  readonly sessionId?: string;
}

/**
 * How often a key's `lastUsedAtMs` is updated. The field is only informational, so it is written at most once a minute
 * instead of on every request.
 */
const LAST_USED_EVERY_MS = MINUTE_MS;

export function requireServerSecret(serverSecret: string): void {
  const listed = (process.env.HOLDFAST_SERVER_SECRETS ?? "").split(",").map((secret) => secret.trim());
  const accepted = listed.filter((secret) => secret !== "");
  // Compare against every accepted secret, so that timing does not reveal which one matched.
  const matches = accepted.map((secret) => equalInConstantTime(secret, serverSecret));
  if (!matches.includes(true)) refuse("server_refused", "Invalid server secret");
}

/**
 * Checks the server secret and returns the key hash that our server sent. Returns null if the caller uses a token
 * instead.
 */
export function forwardedKeyHash({ serverSecret, keyHash }: ServerCredentials): string | null {
  if (serverSecret === undefined && keyHash === undefined) return null;
  requireServerSecret(serverSecret ?? "");
  return keyHash ?? refuse("unauthorized", "An API key is required");
}

/** Throws `unauthorized` without a valid token and an open session of its user. */
export async function requireSignedIn(
  ctx: Pick<QueryCtx, "db" | "auth">,
  sessionId: string | undefined,
): Promise<SignedInClaims> {
  const identity = await ctx.auth.getUserIdentity();
  if (identity === null) refuse("unauthorized", "Sign in to continue");
  if (identity.issuer === OPERATOR_ISSUER) refuse("forbidden", "An operator session has no customer account");
  if (!isOpenFor(await findSession(ctx, sessionId), identity.subject)) refuse("unauthorized", SESSION_ENDED);
  const orgCode = identity["org_code"];
  return {
    kindeUserId: identity.subject,
    isOperator: grantsOperator(identity["permissions"]),
    orgCode: typeof orgCode === "string" && isOrgCode(orgCode) ? orgCode : null,
    canManageBilling: grantsBilling(identity["permissions"]),
  };
}

async function identifyOperator(
  ctx: QueryCtx,
  keyHash: string | null,
  sessionId: string | undefined,
): Promise<Operator> {
  if (keyHash !== null)
    return (await findOperator(ctx, keyHash)) ?? refuse("forbidden", "The operator key is required");
  const keySessionId = await operatorSessionId(ctx);
  if (keySessionId !== null)
    return (await findSessionOperator(ctx, keySessionId)) ?? refuse("unauthorized", SESSION_ENDED);
  const signedIn = await requireSignedIn(ctx, sessionId);
  if (!signedIn.isOperator) refuse("forbidden", `The ${OPERATOR_PERMISSION} permission is required`);
  return { actor: signedIn.kindeUserId, role: "admin" };
}

/**
 * Authenticates an operator and checks its role. The returned `keyHash` is null if the caller has a session instead of
 * a key.
 */
export async function requireOperator(
  ctx: QueryCtx,
  args: ServerCredentials,
  { allowReadOnly }: RoleRequirement,
): Promise<Operator & { keyHash: string | null }> {
  const keyHash = forwardedKeyHash(args);
  const operator = await identifyOperator(ctx, keyHash, args.sessionId);
  if (operator.role !== "admin" && !allowReadOnly)
    refuse("forbidden", "This operator key is read-only. Use one with the admin role");
  return { ...operator, keyHash };
}

/** The key with this hash, revoked or not. */
export async function findApiKey(ctx: Pick<QueryCtx, "db">, keyHash: string): Promise<Doc<"apiKeys"> | null> {
  return await ctx.db
    .query("apiKeys")
    .withIndex("by_key_hash", (q) => q.eq("keyHash", keyHash))
    .unique();
}

/** Returns the API key or job key with this hash, or null for an operator key. Throws `unauthorized` for any other. */
export async function requireKnownKey(
  ctx: Pick<QueryCtx, "db">,
  keyHash: string,
): Promise<Doc<"apiKeys"> | Doc<"jobKeys"> | null> {
  const apiKey = await findApiKey(ctx, keyHash);
  if (apiKey !== null && apiKey.revokedAtMs === null) return apiKey;
  if ((await findOperator(ctx, keyHash)) !== null) return null;
  const jobKey = await ctx.db
    .query("jobKeys")
    .withIndex("by_key_hash", (q) => q.eq("keyHash", keyHash))
    .first();
  return jobKey ?? refuse("unauthorized", "The API key is invalid or has been revoked");
}

export async function requireServiceKey(
  ctx: Pick<QueryCtx, "db">,
  args: ServerCredentials,
): Promise<Doc<"apiKeys">> {
  const keyHash = forwardedKeyHash(args) ?? refuse("unauthorized", "A service key is required");
  const apiKey = await requireKnownKey(ctx, keyHash);
  return apiKey !== null && !("jobId" in apiKey) && apiKey.accountId === null
    ? apiKey
    : refuse("forbidden", "This route needs a service key. Create one with POST /api/v1/service-keys");
}

export const serviceActor = ({ prefix }: Doc<"apiKeys">): string => `service key ${prefix}`;

export async function recordKeyUse(ctx: MutationCtx, apiKey: Doc<"apiKeys">): Promise<void> {
  const nowMs = Date.now();
  if (apiKey.lastUsedAtMs !== null && nowMs - apiKey.lastUsedAtMs < LAST_USED_EVERY_MS) return;
  await ctx.db.patch(apiKey._id, { lastUsedAtMs: nowMs });
}
