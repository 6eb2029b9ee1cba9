import { v } from "convex/values";

import { isOrgCode } from "../lib/rules/accounts/owner";
import { internal } from "./_generated/api";
import type { Id } from "./_generated/dataModel";
import { internalMutation } from "./_generated/server";
import { signedInAction, signedInQuery } from "./lib/functions";
import { sessionOwner } from "./lib/principal";
import { refuse } from "./lib/refuse";
import { kindeOwnerValidator, linkOwner } from "./model/customers/linkOwner";
import { checkOrganization } from "./model/accounts/organizations";
import { ownerDirectory } from "./model/providers/providers";
import { refreshLimit } from "./model/providers/limitRefresh";
import { providerValidator } from "../lib/rules/gate/validators";

export const experimental_reuseContext = true;

/** Sign-in: whoever holds a valid token gets exactly one account, however many tabs ask at once. */

const accountViewValidator = v.object({
  id: v.string(),
  name: v.string(),
  email: v.union(v.string(), v.null()),
  provider: providerValidator,
  /** What the billing events come to. */
  planKey: v.string(),
  overdueSinceMs: v.union(v.number(), v.null()),
  isOperator: v.boolean(),
  isTeam: v.boolean(),
  /** May manage keys, change the plan and delete the account. */
  canManageBilling: v.boolean(),
  /** Nothing else of a deleted account can be read. */
  deletedAtMs: v.union(v.number(), v.null()),
});

interface SessionOwner {
  readonly ownerId: string;
  readonly accountId: Id<"accounts"> | null;
  readonly isComplete: boolean;
  readonly isUnchecked?: true;
}

/** The account of the caller; null until `enter` has made it. */
export const me = signedInQuery({
  args: {},
  returns: v.union(accountViewValidator, v.null()),
  handler: async (ctx) => {
    const { isOperator } = ctx.signedIn;
    const { ownerId, account } = await sessionOwner(ctx, ctx.signedIn);
    const isTeam = isOrgCode(ownerId);
    const canManageBilling = !isTeam || ctx.signedIn.canManageBilling;
    // A billing event may have made it before the first sign-in, which still has to enter it.
    if (account === null || (account.source === "event" && account.deletedAtMs === null)) return null;
    const { _id: id, name, email, provider } = account;
    const { planKey, overdueSinceMs, deletedAtMs } = account;
    return {
      id,
      name,
      email,
      provider,
      planKey,
      overdueSinceMs,
      isOperator,
      isTeam,
      canManageBilling,
      deletedAtMs,
    };
  },
});

/**
 * Makes the account of the caller, or finds it. The customer id is read first, so that an account which a billing
 * event made before the first sign-in is found by it. A provider that does not answer does not keep anybody out: the
 * account is then made without a customer id, which the next limit read looks up. Only an organization's first
 * check needs a response, because its members may be strangers.
 */
export const enter = signedInAction({
  args: {},
  returns: v.object({ accountId: v.string() }),
  handler: async (ctx): Promise<{ accountId: string }> => {
    const { kindeUserId, orgCode } = ctx.signedIn;
    const lookUp = (): Promise<SessionOwner> =>
      ctx.runQuery(internal.accounts.ofUser, { kindeUserId, orgCode });
    let known = await lookUp();
    if (known.accountId !== null && known.isComplete) return { accountId: known.accountId };
    // As long as the provider names no customer, each call would ask it again.
    const asking = { who: kindeUserId, act: "enter" as const };
    const mayAsk: boolean = await ctx.runMutation(internal.model.providers.throttle.take, asking);
    if (!mayAsk) {
      if (known.accountId === null)
        refuse(
          "no_account",
          "The account could not be created because of too many concurrent requests. Try again",
        );
      return { accountId: known.accountId };
    }
    const organization = known.isUnchecked ? await checkOrganization(ctx, known.ownerId) : null;
    if (organization !== null) known = await lookUp();
    if (known.accountId !== null && known.isComplete) return { accountId: known.accountId };
    const found =
      organization !== null && known.ownerId === orgCode
        ? organization
        : await ownerDirectory().findCustomer(ctx, known.ownerId);
    const customer = found.kind === "found" ? found : { customerId: null, email: null, name: null };
    const accountId: Id<"accounts"> = await ctx.runMutation(internal.signIn.link, {
      kindeUserId: known.ownerId,
      customerId: customer.customerId,
      email: customer.email,
      name: customer.name,
    });
    await refreshLimit(ctx, accountId);
    // Events of the time before the customer was known here may have gone nowhere.
    if (customer.customerId !== null) await ctx.scheduler.runAfter(0, internal.drift.checkOne, { accountId });
    return { accountId };
  },
});

export const link = internalMutation({
  args: kindeOwnerValidator.fields,
  returns: v.id("accounts"),
  handler: (ctx, owner) => linkOwner(ctx, owner, Date.now()),
});
