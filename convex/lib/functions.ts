import {
  customAction,
  type CustomBuilder,
  customMutation,
  customQuery,
} from "convex-helpers/server/customFunctions";
import { type GenericValidator, type PropertyValidators, v } from "convex/values";

import { internal } from "../_generated/api";
import type { Id } from "../_generated/dataModel";
import { action, mutation, type MutationCtx, query } from "../_generated/server";
import {
  requireServerSecret,
  type RoleRequirement,
  recordKeyUse,
  requireOperator,
  requireServiceKey,
  requireSignedIn,
  serviceActor,
  serverCredentialArgs,
  type SignedInClaims,
  forwardedKeyHash,
} from "./callers";
import { withConflictRetry } from "./conflictRetry";
import { findOperator } from "./operators";
import { accountArgs, type ScopeRequirement, type Principal, resolvePrincipal } from "./principal";
import { sessionArgs } from "./sessions";

/**
 * The only file that uses Convex's raw public builders. Every public function is built with one of these:
 *
 * - `server*`: only our own server, which authenticates with the server secret.
 * - `account*`: acts for one account. Either our server forwards the hash of an API key, or a signed-in customer sends
 *   a token from the sign-in provider. Both result in the same principal and the same ownership checks.
 * - `operator*`: acts for an operator. Either our server forwards the hash of an operator key, or the caller's token
 *   has the permission `operate:holdfast` or belongs to an operator key's open session. A read-only key is refused
 *   unless the function sets `allowReadOnly`.
 * - `service*`: the developer's backend, with a service key. With `onBehalfOf`, that key can also call `account*`.
 * - `signedIn*`: any caller with a valid token, even without an account, such as the sign-in that creates the account.
 *
 * Internal functions use the `internal*` builders from _generated/server, or `internalAction` from conflictRetry.ts.
 */

const serverArgs = { serverSecret: v.string() };

export const serverQuery = customQuery(query, {
  args: serverArgs,
  input: async (_ctx, { serverSecret }) => {
    requireServerSecret(serverSecret);
    return { ctx: {}, args: {} };
  },
});

export const serverMutation = customMutation(mutation, {
  args: serverArgs,
  input: async (_ctx, { serverSecret }) => {
    requireServerSecret(serverSecret);
    return { ctx: {}, args: {} };
  },
});

export const serverAction = customAction(action, {
  args: serverArgs,
  input: async (ctx, { serverSecret }) => {
    requireServerSecret(serverSecret);
    return { ctx: withConflictRetry(ctx), args: {} };
  },
});

export const operatorQuery = customQuery(query, {
  args: serverCredentialArgs,
  input: async (ctx, args, needs: RoleRequirement) => ({
    ctx: await requireOperator(ctx, args, needs),
    args: {},
  }),
});

export const operatorMutation = customMutation(mutation, {
  args: serverCredentialArgs,
  input: async (ctx, args, needs: RoleRequirement) => ({
    ctx: await requireOperator(ctx, args, needs),
    args: {},
  }),
});

export const operatorAction = customAction(action, {
  args: serverCredentialArgs,
  input: async (ctx, args) => {
    const actor: string = await ctx.runQuery(internal.access.operatorKeys.adminActorOf, args);
    return { ctx: { actor, ...withConflictRetry(ctx) }, args: {} };
  },
});

export const accountQuery = customQuery(query, {
  args: accountArgs,
  input: async (ctx, args, needs: ScopeRequirement) => {
    const { principal } = await resolvePrincipal(ctx, args, needs);
    return { ctx: { principal }, args: {} };
  },
});

interface AccountMutation extends ScopeRequirement {
  readonly args: PropertyValidators;
  readonly returns?: GenericValidator;
  readonly handler: (ctx: MutationCtx & { principal: Principal }, args: object) => unknown;
}

/**
 * Builds a mutation that acts for one account. Unlike the other builders, it does not use `customMutation`, which
 * copies the context and arguments on each call and would slow every job.
 */
export const accountMutation = (({ args, returns, handler, ...needs }: AccountMutation) =>
  mutation({
    args: { ...args, ...accountArgs },
    returns,
    async handler(ctx, given: Record<string, unknown>) {
      const { principal, apiKey } = await resolvePrincipal(ctx, given, needs);
      if (apiKey !== null) await recordKeyUse(ctx, apiKey);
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
  ScopeRequirement
>;

/** Actions cannot read the database, so an internal query resolves the caller's key or token to an account. */
export const accountAction = customAction(action, {
  args: accountArgs,
  input: async (ctx, args, needs: ScopeRequirement) => {
    const accountId: Id<"accounts"> = await ctx.runQuery(internal.apiKeys.accountOf, {
      ...args,
      scope: needs.scope,
      needsBilling: needs.needsBilling,
    });
    return { ctx: { accountId, ...withConflictRetry(ctx) }, args: {} };
  },
});

export const serviceQuery = customQuery(query, {
  args: serverCredentialArgs,
  input: async (ctx, args) => ({
    ctx: { actor: serviceActor(await requireServiceKey(ctx, args)) },
    args: {},
  }),
});

/** Builds a query that accepts either an operator or a service key. */
export const operatorOrServiceQuery = customQuery(query, {
  args: serverCredentialArgs,
  input: async (ctx, args, needs: RoleRequirement) => {
    const keyHash = forwardedKeyHash(args);
    const isOperator = keyHash === null || (await findOperator(ctx, keyHash)) !== null;
    if (isOperator) await requireOperator(ctx, args, needs);
    else await requireServiceKey(ctx, args);
    return { ctx: { isOperator }, args: {} };
  },
});

export const operatorOrServiceMutation = customMutation(mutation, {
  args: serverCredentialArgs,
  input: async (ctx, args) => {
    const keyHash = forwardedKeyHash(args);
    if (keyHash === null || (await findOperator(ctx, keyHash)) !== null)
      return { ctx: { actor: (await requireOperator(ctx, args, {})).actor }, args: {} };
    const apiKey = await requireServiceKey(ctx, args);
    await recordKeyUse(ctx, apiKey);
    return { ctx: { actor: serviceActor(apiKey) }, args: {} };
  },
});

export const serviceMutation = customMutation(mutation, {
  args: serverCredentialArgs,
  input: async (ctx, args) => {
    const apiKey = await requireServiceKey(ctx, args);
    await recordKeyUse(ctx, apiKey);
    return { ctx: { actor: serviceActor(apiKey) }, args: {} };
  },
});

export const serviceAction = customAction(action, {
  args: serverCredentialArgs,
  input: async (ctx, args) => {
    const actor: string = await ctx.runQuery(internal.apiKeys.serviceActorOf, args);
    return { ctx: { actor, ...withConflictRetry(ctx) }, args: {} };
  },
});

export const signedInAction = customAction(action, {
  args: sessionArgs,
  input: async (ctx, args) => {
    const signedIn: SignedInClaims = await ctx.runQuery(internal.sessions.claimsOf, args);
    return { ctx: { signedIn, ...withConflictRetry(ctx) }, args: {} };
  },
});

export const signedInQuery = customQuery(query, {
  args: sessionArgs,
  input: async (ctx, { sessionId }) => ({
    ctx: { signedIn: await requireSignedIn(ctx, sessionId) },
    args: {},
  }),
});
