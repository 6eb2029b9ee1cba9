import {
  customAction,
  type CustomBuilder,
  customMutation,
  customQuery,
} from "convex-helpers/server/customFunctions";
import {
  ConvexError,
  type GenericValidator,
  type Infer,
  type ObjectType,
  type PropertyValidators,
  v,
} from "convex/values";

import { billsOrganizations, isOrgCode } from "../../lib/rules/accounts/owner";
import { type ContractCode, contractError } from "../../lib/shared/errors";
import {
  BILLING_PERMISSION,
  grantsBilling,
  grantsOperator,
  OPERATOR_PERMISSION,
} from "../../lib/providers/kinde/permissions";
import { MINUTE_MS } from "../../lib/shared/durations";
import { OPERATOR_ISSUER } from "../../lib/shared/operator-token";
import { equalInConstantTime } from "../../lib/shared/secrets";
import type { Metadata } from "../../lib/rules/usage/metadata";

import { internal } from "../_generated/api";
import type { Doc, Id } from "../_generated/dataModel";
import { action, mutation, type MutationCtx, query, type QueryCtx } from "../_generated/server";
import { withConflictRetry } from "./conflictRetry";
import { findAccountOfUser, findCustomerAccount, findOrganization, findSurvivor } from "./lookups";
import { findOperator, findSessionOperator, type Operator, operatorSessionId } from "./operators";
import type { Scope } from "../tables/validators";

/**
 * The only file with the bare public builders. Every public function is made by one of these:
 *
 * - `server*`: our own server alone, which proves itself with the server secret.
 * - `account*`: on behalf of one account. Either our server vouches for an API key, or a signed-in customer calls
 *   with the token of the sign-in provider; both end in the same principal and the same owner checks.
 * - `operator*`: on behalf of an operator. Either our server vouches for an operator key, or the caller's token
 *   carries the permission `operate:holdfast`, or it belongs to an open session of such a key. A read-only key is
 *   refused unless the function sets `allowReadOnly`.
 * - `service*`: the developer's backend, with a service key. With `onBehalfOf` that key also calls `account*`.
 * - `signedInAction`: anybody with a valid token, for the one call that makes the account.
 *
 * Functions that nobody outside calls use the `internal*` builders of _generated/server, and `internalAction` of
 * conflictRetry.ts.
 */

/** Who a call speaks for. */
export interface Principal {
  readonly accountId: Id<"accounts">;
  readonly account: Doc<"accounts">;
  /** The developer's backend or our own server acts for the customer. */
  readonly isService: boolean;
  /** Set for a service key alone. Our own server also acts for hosted pages, whose readers are customers. */
  readonly seesCosts?: true;
  /** For the audit log: "customer", or the team member or service key that acted. */
  readonly actor: string;
  /** The fixed metadata of the API key. */
  readonly keyMetadata?: Metadata;
}

/** A request with the key's fixed metadata in place of its own values. */
export function withKeyMetadata<Input extends { readonly metadata?: Metadata }>(
  { keyMetadata }: Principal,
  input: Input,
): Input {
  return keyMetadata === undefined ? input : { ...input, metadata: { ...input.metadata, ...keyMetadata } };
}

/** What the sign-in provider vouches for in a token. */
export interface SignedIn {
  readonly kindeUserId: string;
  readonly isOperator: boolean;
  readonly orgCode: string | null;
  readonly canManageBilling: boolean;
}

interface NeedsScope {
  /** What an API key needs. Null: no key may do this, only the signed-in customer. */
  readonly scope: Scope | null;
  /** Members of a team need the billing permission for this. */
  readonly needsBilling?: boolean;
}

interface NeedsRole {
  readonly allowReadOnly?: true;
}

const serverArgs = { serverSecret: v.string() };
/** Both from our server, or neither from a caller with a token. */
export const vouchedArgs = { serverSecret: v.optional(v.string()), keyHash: v.optional(v.string()) };

export const accountArgs = {
  ...vouchedArgs,
  /** With a service key: the customer's external id. */
  onBehalfOf: v.optional(v.string()),
  /** Instead of a key: our server does the work for this account itself, as the service. */
  asAccount: v.optional(v.string()),
};

export const namedKeyValidator = v.object({ keyHash: v.string(), onBehalfOf: v.optional(v.string()) });
export const namedCallerValidator = v.union(namedKeyValidator, v.object({ asAccount: v.string() }));
type NamedCaller = Infer<typeof namedCallerValidator>;

interface Identified {
  readonly principal: Principal;
  readonly apiKey: Doc<"apiKeys"> | null;
}

interface Vouched {
  readonly serverSecret?: string;
  readonly keyHash?: string;
}

/** `lastUsedAtMs` of a key is a hint for its owner, not a log: one write a minute keeps it off the hot path. */
const LAST_USED_EVERY_MS = MINUTE_MS;

export function refuse(code: ContractCode, message: string): never {
  throw new ConvexError(contractError(code, message));
}

function checkServer(serverSecret: string): void {
  const listed = (process.env.HOLDFAST_SERVER_SECRETS ?? "").split(",").map((secret) => secret.trim());
  const accepted = listed.filter((secret) => secret !== "");
  // Every accepted secret is compared, so that the time taken does not tell which one it was.
  const matches = accepted.map((secret) => equalInConstantTime(secret, serverSecret));
  if (!matches.includes(true)) refuse("server_refused", "Invalid server secret");
}

/** The key that our server vouches for; null when the caller brings a token instead. */
function vouchedKey({ serverSecret, keyHash }: Vouched): string | null {
  if (serverSecret === undefined && keyHash === undefined) return null;
  checkServer(serverSecret ?? "");
  return keyHash ?? refuse("unauthorized", "An API key is required");
}

/** Throws `unauthorized` without a valid token. */
async function requireSignedIn(ctx: Pick<QueryCtx, "auth">): Promise<SignedIn> {
  const identity = await ctx.auth.getUserIdentity();
  if (identity === null) refuse("unauthorized", "Sign in to continue");
  if (identity.issuer === OPERATOR_ISSUER) refuse("forbidden", "An operator session has no customer account");
  const orgCode = identity["org_code"];
  return {
    kindeUserId: identity.subject,
    isOperator: grantsOperator(identity["permissions"]),
    orgCode: typeof orgCode === "string" && isOrgCode(orgCode) ? orgCode : null,
    canManageBilling: grantsBilling(identity["permissions"]),
  };
}

async function identifyOperator(ctx: QueryCtx, keyHash: string | null): Promise<Operator> {
  if (keyHash !== null)
    return (await findOperator(ctx, keyHash)) ?? refuse("forbidden", "The operator key is required");
  const sessionId = await operatorSessionId(ctx);
  if (sessionId !== null)
    return (
      (await findSessionOperator(ctx, sessionId)) ??
      refuse("unauthorized", "Your session has ended. Sign in again")
    );
  const signedIn = await requireSignedIn(ctx);
  if (!signedIn.isOperator) refuse("forbidden", `The ${OPERATOR_PERMISSION} permission is required`);
  return { actor: signedIn.kindeUserId, role: "admin" };
}

/** `keyHash` is null when the caller has a session instead of a key. */
export async function requireOperator(
  ctx: QueryCtx,
  args: Vouched,
  { allowReadOnly }: NeedsRole,
): Promise<Operator & { keyHash: string | null }> {
  const keyHash = vouchedKey(args);
  const operator = await identifyOperator(ctx, keyHash);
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

async function requireLiveKey(ctx: Pick<QueryCtx, "db">, keyHash: string): Promise<Doc<"apiKeys">> {
  return (
    (await requireKeyUnlessOperator(ctx, keyHash)) ??
    refuse("unauthorized", "This route needs a service key or an account's API key, not the operator key")
  );
}

/** Null for an operator key. */
export async function requireKeyUnlessOperator(
  ctx: Pick<QueryCtx, "db">,
  keyHash: string,
): Promise<Doc<"apiKeys"> | null> {
  const apiKey = await findApiKey(ctx, keyHash);
  if (apiKey !== null && apiKey.revokedAtMs === null) return apiKey;
  if ((await findOperator(ctx, keyHash)) !== null) return null;
  return refuse("unauthorized", "The API key is invalid or has been revoked");
}

export async function requireServiceKey(ctx: Pick<QueryCtx, "db">, args: Vouched): Promise<Doc<"apiKeys">> {
  const keyHash = vouchedKey(args) ?? refuse("unauthorized", "A service key is required");
  const apiKey = await requireKeyUnlessOperator(ctx, keyHash);
  return apiKey?.accountId === null
    ? apiKey
    : refuse("forbidden", "This route needs a service key. Create one with POST /api/v1/service-keys");
}

export const serviceActor = ({ prefix }: Doc<"apiKeys">): string => `service key ${prefix}`;

export async function requireCustomer(
  ctx: Pick<QueryCtx, "db">,
  externalId: string,
): Promise<Doc<"accounts">> {
  return (
    (await findCustomerAccount(ctx, externalId)) ??
    refuse(
      "not_found",
      `No such customer: ${JSON.stringify(externalId)}. Create it with PUT /api/v1/customers/{externalId}`,
    )
  );
}

/**
 * The owner that a session acts for, and its account. Every token names an organization, so that alone does not make it
 * a team: it must have been linked as a customer, or the installation bills organizations. Unless it was linked, Kinde
 * must also have confirmed that it is not the default organization, whose members are strangers. Until then the session
 * is `isUnchecked` and has no account.
 */
export async function sessionOwner(
  ctx: Pick<QueryCtx, "db">,
  { kindeUserId, orgCode }: Pick<SignedIn, "kindeUserId" | "orgCode">,
): Promise<{ ownerId: string; account: Doc<"accounts"> | null; isUnchecked?: true }> {
  if (orgCode !== null) {
    const account = await findAccountOfUser(ctx, orgCode);
    if (account?.externalId !== undefined) return { ownerId: orgCode, account };
    if (account !== null || billsOrganizations(process.env)) {
      const organization = await findOrganization(ctx, orgCode);
      if (organization === null) return { ownerId: orgCode, account: null, isUnchecked: true };
      if (!organization.isDefault) return { ownerId: orgCode, account };
    }
  }
  return { ownerId: kindeUserId, account: await findAccountOfUser(ctx, kindeUserId) };
}

/** Who the call acts for, and the key if it came with one. */
export async function resolvePrincipal(
  ctx: Pick<QueryCtx, "db" | "auth">,
  args: ObjectType<typeof accountArgs>,
  needs: NeedsScope,
): Promise<Identified> {
  if (args.asAccount === undefined) vouchedKey(args);
  else checkServer(args.serverSecret ?? "");
  return await identify(ctx, args, needs);
}

/** Authorizes a caller that our server names within a call of its own. The server secret must have been checked. */
export async function authorizeNamed(
  ctx: MutationCtx,
  caller: NamedCaller,
  scope: Scope,
): Promise<Principal> {
  const { principal, apiKey } = await identify(ctx, caller, { scope });
  if (apiKey !== null) await noteUse(ctx, apiKey);
  return principal;
}

async function identify(
  ctx: Pick<QueryCtx, "db" | "auth">,
  { keyHash, onBehalfOf, asAccount }: ObjectType<typeof accountArgs>,
  { scope, needsBilling = false }: NeedsScope,
): Promise<Identified> {
  if (asAccount !== undefined)
    return { principal: principalOf(await findSurvivor(ctx, asAccount), true, "server"), apiKey: null };
  const apiKey = keyHash === undefined ? null : await requireLiveKey(ctx, keyHash);
  if (onBehalfOf !== undefined && apiKey?.accountId !== null)
    refuse("forbidden", "Acting for a customer needs a service key");
  if (apiKey === null) return { principal: await sessionPrincipal(ctx, needsBilling), apiKey };

  if (scope === null) refuse("forbidden", "This action requires a signed-in user, not an API key");
  if (apiKey.accountId === null) {
    if (onBehalfOf === undefined)
      refuse("invalid", "A service key must name a customer in the Holdfast-Customer header");
    const principal = principalOf(await requireCustomer(ctx, onBehalfOf), true, serviceActor(apiKey));
    return { principal: { seesCosts: true, ...principal }, apiKey };
  }
  if (!apiKey.scopes.includes(scope)) refuse("forbidden", `The API key is missing the scope ${scope}`);
  const principal = principalOf(await ctx.db.get(apiKey.accountId), false, "customer");
  return { principal: { keyMetadata: apiKey.metadata, ...principal }, apiKey };
}

async function sessionPrincipal(
  ctx: Pick<QueryCtx, "db" | "auth">,
  needsBilling: boolean,
): Promise<Principal> {
  const signedIn = await requireSignedIn(ctx);
  const { ownerId, account } = await sessionOwner(ctx, signedIn);
  if (account === null) refuse("no_account", "This user has no account yet");
  if (!isOrgCode(ownerId)) return principalOf(account, false, "customer");
  if (needsBilling && !signedIn.canManageBilling)
    refuse("forbidden", `Team members need the permission ${BILLING_PERMISSION} for this`);
  return principalOf(account, false, signedIn.kindeUserId);
}

function principalOf(account: Doc<"accounts"> | null, isService: boolean, actor: string): Principal {
  if (account === null) refuse("unauthorized", "The account no longer exists");
  if (account.deletedAtMs !== null) refuse("forbidden", "This customer was deleted");
  return { accountId: account._id, account, isService, actor };
}

async function noteUse(ctx: MutationCtx, apiKey: Doc<"apiKeys">): Promise<void> {
  const nowMs = Date.now();
  if (apiKey.lastUsedAtMs !== null && nowMs - apiKey.lastUsedAtMs < LAST_USED_EVERY_MS) return;
  await ctx.db.patch(apiKey._id, { lastUsedAtMs: nowMs });
}

export const serverQuery = customQuery(query, {
  args: serverArgs,
  input: async (_ctx, { serverSecret }) => {
    checkServer(serverSecret);
    return { ctx: {}, args: {} };
  },
});

export const serverMutation = customMutation(mutation, {
  args: serverArgs,
  input: async (_ctx, { serverSecret }) => {
    checkServer(serverSecret);
    return { ctx: {}, args: {} };
  },
});

export const serverAction = customAction(action, {
  args: serverArgs,
  input: async (ctx, { serverSecret }) => {
    checkServer(serverSecret);
    return { ctx: withConflictRetry(ctx), args: {} };
  },
});

export const operatorQuery = customQuery(query, {
  args: vouchedArgs,
  input: async (ctx, args, needs: NeedsRole) => ({ ctx: await requireOperator(ctx, args, needs), args: {} }),
});

export const operatorMutation = customMutation(mutation, {
  args: vouchedArgs,
  input: async (ctx, args, needs: NeedsRole) => ({ ctx: await requireOperator(ctx, args, needs), args: {} }),
});

export const operatorAction = customAction(action, {
  args: vouchedArgs,
  input: async (ctx, args) => {
    const actor: string = await ctx.runQuery(internal.access.operatorKeys.adminActorOf, args);
    return { ctx: { actor, ...withConflictRetry(ctx) }, args: {} };
  },
});

export const accountQuery = customQuery(query, {
  args: accountArgs,
  input: async (ctx, args, needs: NeedsScope) => {
    const { principal } = await resolvePrincipal(ctx, args, needs);
    return { ctx: { principal }, args: {} };
  },
});

interface AccountMutation extends NeedsScope {
  readonly args: PropertyValidators;
  readonly returns?: GenericValidator;
  readonly handler: (ctx: MutationCtx & { principal: Principal }, args: object) => unknown;
}

/** Like the others, but without `customMutation`, whose generic copies of the context and arguments slow every job. */
export const accountMutation = (({ args, returns, handler, ...needs }: AccountMutation) =>
  mutation({
    args: { ...args, ...accountArgs },
    returns,
    async handler(ctx, given: Record<string, unknown>) {
      const { principal, apiKey } = await resolvePrincipal(ctx, given, needs);
      if (apiKey !== null) await noteUse(ctx, apiKey);
      const own: Record<string, unknown> = {};
      for (const name in given) if (!(name in accountArgs)) own[name] = given[name];
      return await handler({ principal, ...ctx }, own);
    },
  })) as unknown as CustomBuilder<
  "mutation",
  typeof accountArgs,
  { principal: Principal },
  object,
  MutationCtx,
  "public",
  NeedsScope
>;

/** Actions have no database, so an internal query resolves the caller of a key or token. */
export const accountAction = customAction(action, {
  args: accountArgs,
  input: async (ctx, args, needs: NeedsScope) => {
    const accountId: Id<"accounts"> = await ctx.runQuery(internal.apiKeys.accountOf, {
      ...args,
      scope: needs.scope,
      needsBilling: needs.needsBilling,
    });
    return { ctx: { accountId, ...withConflictRetry(ctx) }, args: {} };
  },
});

export const serviceQuery = customQuery(query, {
  args: vouchedArgs,
  input: async (ctx, args) => ({
    ctx: { actor: serviceActor(await requireServiceKey(ctx, args)) },
    args: {},
  }),
});

/** For reads that an operator and the developer's backend both make. */
export const operatorOrServiceQuery = customQuery(query, {
  args: vouchedArgs,
  input: async (ctx, args, needs: NeedsRole) => {
    const keyHash = vouchedKey(args);
    const isOperator = keyHash === null || (await findOperator(ctx, keyHash)) !== null;
    if (isOperator) await requireOperator(ctx, args, needs);
    else await requireServiceKey(ctx, args);
    return { ctx: { isOperator }, args: {} };
  },
});

export const operatorOrServiceMutation = customMutation(mutation, {
  args: vouchedArgs,
  input: async (ctx, args) => {
    const keyHash = vouchedKey(args);
    if (keyHash === null || (await findOperator(ctx, keyHash)) !== null)
      return { ctx: { actor: (await requireOperator(ctx, args, {})).actor }, args: {} };
    const apiKey = await requireServiceKey(ctx, args);
    await noteUse(ctx, apiKey);
    return { ctx: { actor: serviceActor(apiKey) }, args: {} };
  },
});

export const serviceMutation = customMutation(mutation, {
  args: vouchedArgs,
  input: async (ctx, args) => {
    const apiKey = await requireServiceKey(ctx, args);
    await noteUse(ctx, apiKey);
    return { ctx: { actor: serviceActor(apiKey) }, args: {} };
  },
});

export const serviceAction = customAction(action, {
  args: vouchedArgs,
  input: async (ctx, args) => {
    const actor: string = await ctx.runQuery(internal.apiKeys.serviceActorOf, args);
    return { ctx: { actor, ...withConflictRetry(ctx) }, args: {} };
  },
});

export const signedInAction = customAction(action, {
  args: {},
  input: async (ctx) => ({
    ctx: { signedIn: await requireSignedIn(ctx), ...withConflictRetry(ctx) },
    args: {},
  }),
});

export const signedInQuery = customQuery(query, {
  args: {},
  input: async (ctx) => ({ ctx: { signedIn: await requireSignedIn(ctx) }, args: {} }),
});
