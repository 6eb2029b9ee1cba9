import { type Infer, type ObjectType, v } from "convex/values";

import { billsOrganizations, isOrgCode } from "../../lib/rules/accounts/owner";
import { BILLING_PERMISSION } from "../../lib/providers/kinde/permissions";
import type { Metadata } from "../../lib/rules/usage/metadata";

import type { Doc, Id } from "../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../_generated/server";
import type { Scope } from "../tables/validators";
import {
  requireServerSecret,
  recordKeyUse,
  requireKnownKey,
  requireSignedIn,
  serviceActor,
  type SignedInClaims,
  serverCredentialArgs,
  forwardedKeyHash,
} from "./callers";
import {
  findAccountOfUser,
  findAccountByExternalId,
  findOrganization,
  findAccountFollowingMerge,
} from "./lookups";
import { refuse } from "./refuse";

/** Resolves the account that a caller acts for, and checks the caller's scope and permissions. */

/** The account that a call acts for, and who is making the call. */
export interface Principal {
  readonly accountId: Id<"accounts">;
  readonly account: Doc<"accounts">;
  /** Whether the developer's backend or our own server is acting for the customer. */
  readonly isService: boolean;
  /**
   * Allows reading the cost of model calls. It is set only for a service key, and not for our own server, which also
   * serves hosted pages to customers.
   */
  readonly seesCosts?: true;
  /** For the audit log: "customer", or the team member or service key that acted. */
  readonly actor: string;
  /** The fixed metadata of the API key. */
  readonly keyMetadata?: Metadata;
  /** Set for a job key, whose calls are all children of this job. */
  readonly parentJobId?: Id<"jobs">;
}

/** Returns the request with the API key's fixed metadata overriding the request's own values. */
export function withKeyMetadata<Input extends { readonly metadata?: Metadata }>(
  { keyMetadata }: Principal,
  input: Input,
): Input {
  return keyMetadata === undefined ? input : { ...input, metadata: { ...input.metadata, ...keyMetadata } };
}

export interface ScopeRequirement {
  /** The scope that an API key needs. Null means that only the signed-in customer is allowed, and no API key. */
  readonly scope: Scope | null;
  /** Members of a team need the billing permission for this. */
  readonly needsBilling?: boolean;
}

export const accountArgs = {
  ...serverCredentialArgs,
  /** With a service key: the customer's external id. */
  onBehalfOf: v.optional(v.string()),
  /**
   * An account id. Our server sends it instead of a key when the server itself acts for the account. The call is then
   * treated as a service call.
   */
  asAccount: v.optional(v.string()),
};

export const keyCallerValidator = v.object({ keyHash: v.string(), onBehalfOf: v.optional(v.string()) });
export const forwardedCallerValidator = v.union(keyCallerValidator, v.object({ asAccount: v.string() }));
type NamedCaller = Infer<typeof forwardedCallerValidator>;

interface Identified {
  readonly principal: Principal;
  readonly apiKey: Doc<"apiKeys"> | null;
}

export async function requireCustomer(
  ctx: Pick<QueryCtx, "db">,
  externalId: string,
): Promise<Doc<"accounts">> {
  return (
    (await findAccountByExternalId(ctx, externalId)) ??
    refuse(
      "not_found",
      `No such customer: ${JSON.stringify(externalId)}. Create it with PUT /api/v1/customers/{externalId}`,
    )
  );
}

/**
 * Returns the owner (a user or an organization) that a session acts for, and the owner's account.
 *
 * Every token names an organization, but the session acts for that organization in only two cases:
 * - The organization was linked to a customer.
 * - The installation bills organizations or this one already has an account, and Kinde has confirmed that it is not the
 *   default organization, whose members are unrelated users. Until Kinde has been asked, the result is `isUnchecked`
 *   and has no account.
 */
export async function sessionOwner(
  ctx: Pick<QueryCtx, "db">,
  { kindeUserId, orgCode }: Pick<SignedInClaims, "kindeUserId" | "orgCode">,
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

/** Authenticates the caller. Returns the principal, and the API key if the call used one. */
export async function resolvePrincipal(
  ctx: Pick<QueryCtx, "db" | "auth">,
  args: ObjectType<typeof accountArgs>,
  needs: ScopeRequirement,
): Promise<Identified> {
  if (args.asAccount === undefined) forwardedKeyHash(args);
  else requireServerSecret(args.serverSecret ?? "");
  return await identify(ctx, args, needs);
}

/**
 * Authorizes a caller that our server names in the arguments of a `server*` function. The server secret must already
 * have been checked.
 */
export async function authorizeForwardedCaller(
  ctx: MutationCtx,
  caller: NamedCaller,
  scope: Scope,
): Promise<Principal> {
  const { principal, apiKey } = await identify(ctx, caller, { scope });
  if (apiKey !== null) await recordKeyUse(ctx, apiKey);
  return principal;
}

async function identify(
  ctx: Pick<QueryCtx, "db" | "auth">,
  { keyHash, onBehalfOf, asAccount, sessionId }: ObjectType<typeof accountArgs>,
  { scope, needsBilling = false }: ScopeRequirement,
): Promise<Identified> {
  if (asAccount !== undefined)
    return {
      principal: principalOf(await findAccountFollowingMerge(ctx, asAccount), true, "server"),
      apiKey: null,
    };
  const apiKey =
    keyHash === undefined
      ? null
      : ((await requireKnownKey(ctx, keyHash)) ??
        refuse(
          "unauthorized",
          "This route needs a service key or an account's API key, not the operator key",
        ));
  if (onBehalfOf !== undefined && apiKey?.accountId !== null)
    refuse("forbidden", "Acting for a customer needs a service key");
  if (apiKey === null) return { principal: await sessionPrincipal(ctx, sessionId, needsBilling), apiKey };

  if (scope === null) refuse("forbidden", "This action requires a signed-in user, not an API key");
  if ("jobId" in apiKey) {
    if (scope !== "models:use") refuse("forbidden", "A job key can only call models through the gateway");
    const principal = principalOf(await ctx.db.get(apiKey.accountId), false, "customer");
    return { principal: { parentJobId: apiKey.jobId, ...principal }, apiKey: null };
  }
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
  sessionId: string | undefined,
  needsBilling: boolean,
): Promise<Principal> {
  const signedIn = await requireSignedIn(ctx, sessionId);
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
