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
  checkServer,
  type NeedsRole,
  noteUse,
  requireOperator,
  requireServiceKey,
  requireSignedIn,
  serviceActor,
  vouchedArgs,
  vouchedKey,
} from "./callers";
import { withConflictRetry } from "./conflictRetry";
import { findOperator } from "./operators";
import { accountArgs, type NeedsScope, type Principal, resolvePrincipal } from "./principal";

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

const serverArgs = { serverSecret: v.string() };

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
