import { v } from "convex/values";

import { JOBS_PER_MINUTE_DEFAULT } from "../lib/gate/rate";
import { internal } from "./_generated/api";
import type { Id } from "./_generated/dataModel";
import { internalMutation } from "./_generated/server";
import { insertAccount } from "./model/accounts/accounts";
import { refuse, signedInAction, signedInQuery } from "./lib/functions";
import { kindeClient } from "./model/providers/kinde";
import { refreshLimit } from "./model/gate/limitRefresh";
import { findAccountOfCustomer, findAccountOfUser } from "./lib/lookups";
import { findSubject, tellTaken } from "./model/inbox/subjects";
import { providerValidator } from "./tables/validators";
import { applyEarlyCancellations } from "./model/inbox/earlyCancellations";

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
  /** Nothing else of a deleted account can be read. */
  deletedAtMs: v.union(v.number(), v.null()),
});

/** The account of the caller; null until `enter` has made it. */
export const me = signedInQuery({
  args: {},
  returns: v.union(accountViewValidator, v.null()),
  handler: async (ctx) => {
    const { kindeUserId, isOperator } = ctx.signedIn;
    const account = await findAccountOfUser(ctx, kindeUserId);
    // A billing event may have made it before the first sign-in, which still has to enter it.
    if (account === null || (account.source === "event" && account.deletedAtMs === null)) return null;
    const { _id: id, name, email, provider } = account;
    const { planKey, overdueSinceMs, deletedAtMs } = account;
    return { id, name, email, provider, planKey, overdueSinceMs, isOperator, deletedAtMs };
  },
});

/**
 * Makes the account of the caller, or finds it. The customer id is read first, so that an account which a billing
 * event made before the first sign-in is found by it. A provider that does not answer does not keep anybody out: the
 * account is then made without a customer id, which the next limit read looks up.
 */
export const enter = signedInAction({
  args: {},
  returns: v.object({ accountId: v.string() }),
  handler: async (ctx): Promise<{ accountId: string }> => {
    const { kindeUserId } = ctx.signedIn;
    const known: { accountId: Id<"accounts">; isComplete: boolean; isDeleted: boolean } | null =
      await ctx.runQuery(internal.accounts.ofUser, { kindeUserId });
    // A deletion stands: the same sign-in neither brings the account back nor opens another one.
    if (known !== null && (known.isComplete || known.isDeleted)) return { accountId: known.accountId };
    // As long as the provider names no customer, each call would ask it again.
    const asking = { who: kindeUserId, act: "enter" as const };
    const mayAsk: boolean = await ctx.runMutation(internal.model.providers.throttle.take, asking);
    if (!mayAsk) {
      if (known === null)
        refuse("no_account", "this sign-in has no account yet: too many calls are making it");
      return { accountId: known.accountId };
    }
    const found = await kindeClient(ctx).findCustomer({ userId: kindeUserId });
    const customer = found.kind === "found" ? found : { customerId: null, email: null, name: null };
    const accountId: Id<"accounts"> = await ctx.runMutation(internal.signIn.link, {
      kindeUserId,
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

/**
 * The one place that ties a user and a customer to an account. Looks both ids up: none found makes a row, one found is
 * completed, two found are merged, all in this transaction. A customer that another account has to keep stays there: this
 * user's has none, or the one of before, and a person is told.
 */
export const link = internalMutation({
  args: {
    kindeUserId: v.string(),
    customerId: v.union(v.string(), v.null()),
    email: v.union(v.string(), v.null()),
    /** Left out where the provider tells none. */
    name: v.optional(v.union(v.string(), v.null())),
  },
  returns: v.id("accounts"),
  handler: async (ctx, { kindeUserId, customerId: named, email, name }) => {
    const nowMs = Date.now();
    const subject = { userId: kindeUserId, customerId: named, mayBeOrganization: false };
    const found = await findSubject(ctx, subject, "sign-in", nowMs);
    const known = found.kind === "refused" ? await findAccountOfUser(ctx, kindeUserId) : found.account;
    const owner = named === null ? null : await findAccountOfCustomer(ctx, named);
    const isTaken = owner !== null && owner._id !== known?._id;
    if (isTaken) await tellTaken(ctx, owner, kindeUserId, nowMs);
    const customerId = isTaken ? null : named;
    if (known === null) {
      const accountId = await insertAccount(ctx, {
        name: name ?? email ?? "Customer",
        email,
        source: "sign_in",
        kindeUserId,
        customerId,
        anchorMs: null,
        jobsPerMinute: JOBS_PER_MINUTE_DEFAULT,
        limitUnits: undefined,
        nowMs,
      });
      await applyEarlyCancellations(ctx, accountId, nowMs);
      return accountId;
    }
    // Of a deleted customer nothing is learnt any more; an event that told the profile is newer than a sign-in.
    const isLearnt = known.deletedAtMs === null && known.profile === null;
    await ctx.db.patch(known._id, {
      source: known.source === "event" ? "sign_in" : known.source,
      kindeUserId,
      customerId: customerId ?? known.customerId,
      ...(isLearnt ? { email: email ?? known.email, name: name ?? email ?? known.name } : {}),
    });
    await applyEarlyCancellations(ctx, known._id, nowMs);
    return known._id;
  },
});
