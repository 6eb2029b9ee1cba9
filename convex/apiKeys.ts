import { v } from "convex/values";
import { metadataValidator } from "../lib/rules/gate/validators";
import { internalQuery } from "./_generated/server";
import { requireServiceKey, serviceActor, serverCredentialArgs } from "./lib/callers";
import {
  accountMutation,
  accountQuery,
  operatorMutation,
  operatorQuery,
  serviceMutation,
  serviceQuery,
} from "./lib/functions";
import { accountArgs, requireCustomer, resolvePrincipal } from "./lib/principal";
import { refuse } from "./lib/refuse";
import { findAccountFollowingMerge, nextCursor } from "./lib/lookups";
import { accountTables } from "./tables/accounts";
import { notFoundValidator, scopeValidator } from "./tables/validators";
import {
  toServiceKeyResult,
  createKey,
  listKeys,
  NOT_FOUND,
  revokeKey,
  rotateKey,
  viewKey,
} from "./model/accounts/apiKeys";

export const experimental_reuseContext = true;

/**
 * Manages API keys. The raw key never reaches Convex: our server (for an operator) or the customer's browser generates
 * it, and sends only its hash and prefix.
 */

const EXPORT_PAGE = 500;

const apiKeyValidator = accountTables.apiKeys.validator
  .pick("prefix", "name", "scopes", "metadata", "createdAtMs", "revokedAtMs", "lastUsedAtMs")
  .extend({ id: v.string() });

const secretArgs = { keyHashNew: v.string(), prefix: v.string() };
const makeArgs = { ...secretArgs, name: v.string(), scopes: v.array(scopeValidator) };
const createdValidator = v.object({ kind: v.literal("created"), apiKey: apiKeyValidator });
const revokedValidator = v.object({ kind: v.literal("revoked"), apiKey: apiKeyValidator });
const rotatedValidator = v.object({ kind: v.literal("rotated"), apiKey: apiKeyValidator });

export const create = operatorMutation({
  args: { accountId: v.string(), ...makeArgs },
  returns: v.union(createdValidator, notFoundValidator),
  handler: async (ctx, { accountId, ...args }) => {
    const account = await findAccountFollowingMerge(ctx, accountId);
    if (account !== null && account.deletedAtMs !== null)
      refuse("invalid", "This account was deleted and cannot have new keys");
    return account === null ? NOT_FOUND : await createKey(ctx, account._id, args, ctx.actor);
  },
});

export const createOwn = accountMutation({
  scope: null,
  needsBilling: true,
  args: makeArgs,
  returns: createdValidator,
  handler: async (ctx, args) => await createKey(ctx, ctx.principal.accountId, args, ctx.principal.actor),
});

export const list = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string() },
  returns: v.union(
    v.object({ kind: v.literal("listed"), apiKeys: v.array(apiKeyValidator) }),
    notFoundValidator,
  ),
  handler: async (ctx, { accountId }) => {
    const account = await findAccountFollowingMerge(ctx, accountId);
    if (account === null) return NOT_FOUND;
    return { kind: "listed" as const, apiKeys: await listKeys(ctx, account._id) };
  },
});

export const listOwn = accountQuery({
  scope: null,
  args: {},
  returns: v.object({ apiKeys: v.array(apiKeyValidator) }),
  handler: async (ctx) => ({ apiKeys: await listKeys(ctx, ctx.principal.accountId) }),
});

/** Returns a page of all the account's keys, including revoked ones, for the data export. */
export const exportOwn = accountQuery({
  scope: null,
  args: { cursor: v.union(v.string(), v.null()) },
  returns: v.object({ rows: v.array(apiKeyValidator), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { cursor }) => {
    const page = await ctx.db
      .query("apiKeys")
      .withIndex("by_owner", (q) => q.eq("accountId", ctx.principal.accountId))
      .order("desc")
      .paginate({ numItems: EXPORT_PAGE, cursor });
    return { rows: page.page.map(viewKey), cursor: nextCursor(page) };
  },
});

export const revoke = operatorMutation({
  args: { accountId: v.string(), apiKeyId: v.string() },
  returns: v.union(revokedValidator, notFoundValidator),
  handler: async (ctx, { accountId, apiKeyId }) => {
    const account = await findAccountFollowingMerge(ctx, accountId);
    return account === null ? NOT_FOUND : await revokeKey(ctx, account._id, apiKeyId, ctx.actor);
  },
});

export const revokeOwn = accountMutation({
  scope: null,
  needsBilling: true,
  args: { apiKeyId: v.string() },
  returns: v.union(revokedValidator, notFoundValidator),
  handler: async (ctx, { apiKeyId }) =>
    await revokeKey(ctx, ctx.principal.accountId, apiKeyId, ctx.principal.actor),
});

export const rotate = operatorMutation({
  args: { accountId: v.string(), apiKeyId: v.string(), ...secretArgs },
  returns: v.union(rotatedValidator, notFoundValidator),
  handler: async (ctx, { accountId, apiKeyId, ...secret }) => {
    const account = await findAccountFollowingMerge(ctx, accountId);
    return account === null ? NOT_FOUND : await rotateKey(ctx, account._id, apiKeyId, secret, ctx.actor);
  },
});

export const rotateOwn = accountMutation({
  scope: null,
  needsBilling: true,
  args: { apiKeyId: v.string(), ...secretArgs },
  returns: v.union(rotatedValidator, notFoundValidator),
  handler: async (ctx, { apiKeyId, ...secret }) =>
    await rotateKey(ctx, ctx.principal.accountId, apiKeyId, secret, ctx.principal.actor),
});

const customerKeyArgs = { externalId: v.string(), apiKeyId: v.string() };

export const createForCustomer = serviceMutation({
  args: { externalId: v.string(), ...makeArgs, metadata: v.optional(metadataValidator) },
  returns: createdValidator,
  handler: async (ctx, { externalId, ...args }) =>
    await createKey(ctx, (await requireCustomer(ctx, externalId))._id, args, ctx.actor),
});

export const listOfCustomer = serviceQuery({
  args: { externalId: v.string() },
  returns: v.object({ apiKeys: v.array(apiKeyValidator) }),
  handler: async (ctx, { externalId }) => ({
    apiKeys: await listKeys(ctx, (await requireCustomer(ctx, externalId))._id),
  }),
});

export const revokeOfCustomer = serviceMutation({
  args: customerKeyArgs,
  returns: v.union(revokedValidator, notFoundValidator),
  handler: async (ctx, { externalId, apiKeyId }) =>
    await revokeKey(ctx, (await requireCustomer(ctx, externalId))._id, apiKeyId, ctx.actor),
});

export const rotateOfCustomer = serviceMutation({
  args: { ...customerKeyArgs, ...secretArgs },
  returns: v.union(rotatedValidator, notFoundValidator),
  handler: async (ctx, { externalId, apiKeyId, ...secret }) =>
    await rotateKey(ctx, (await requireCustomer(ctx, externalId))._id, apiKeyId, secret, ctx.actor),
});

const serviceKeyValidator = apiKeyValidator.omit("scopes");
const serviceKeyResult = v.object({ serviceKey: serviceKeyValidator });

export const createService = operatorMutation({
  args: { ...secretArgs, name: v.string() },
  returns: serviceKeyResult,
  handler: async (ctx, args) =>
    toServiceKeyResult(await createKey(ctx, null, { ...args, scopes: [] }, ctx.actor)),
});

export const listService = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.object({ serviceKeys: v.array(serviceKeyValidator) }),
  handler: async (ctx) => ({
    serviceKeys: (await listKeys(ctx, null)).map(({ scopes: _scopes, ...key }) => key),
  }),
});

export const revokeService = operatorMutation({
  args: { apiKeyId: v.string() },
  returns: serviceKeyResult,
  handler: async (ctx, { apiKeyId }) => toServiceKeyResult(await revokeKey(ctx, null, apiKeyId, ctx.actor)),
});

export const rotateService = operatorMutation({
  args: { apiKeyId: v.string(), ...secretArgs },
  returns: serviceKeyResult,
  handler: async (ctx, { apiKeyId, ...secret }) =>
    toServiceKeyResult(await rotateKey(ctx, null, apiKeyId, secret, ctx.actor)),
});

/** Authorizes the caller and returns its account id. Actions call this because they cannot read the database. */
export const accountOf = internalQuery({
  args: { ...accountArgs, scope: v.union(scopeValidator, v.null()), needsBilling: v.optional(v.boolean()) },
  returns: v.id("accounts"),
  handler: async (ctx, args) => (await resolvePrincipal(ctx, args, args)).principal.accountId,
});

export const serviceActorOf = internalQuery({
  args: serverCredentialArgs,
  returns: v.string(),
  handler: async (ctx, args) => serviceActor(await requireServiceKey(ctx, args)),
});
