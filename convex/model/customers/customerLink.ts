import { v } from "convex/values";
import { isOrgCode } from "../../../lib/rules/accounts/owner";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, internalQuery } from "../../_generated/server";
import { internalAction } from "../../lib/conflictRetry";
import { refuse } from "../../lib/refuse";
import { findAccountByExternalId } from "../../lib/lookups";
import { refreshLimit } from "../providers/limitRefresh";
import { ownerDirectory } from "../providers/providers";
import {
  customerArgs,
  type CustomerChange,
  saveCustomer,
  type SavedCustomer,
  savedCustomerValidator,
} from "./customers";
import { customerValidator, viewCustomer } from "./view";
import { kindeOwnerValidator } from "./linkOwner";

export const experimental_reuseContext = true;

/**
 * Upserts a customer that has a Kinde user id or organization code. Once the customer's billing id at Kinde is stored,
 * later calls make no request to Kinde.
 */
export const put = internalAction({
  args: { change: v.object(customerArgs), ownerId: v.string(), actor: v.string() },
  returns: savedCustomerValidator,
  handler: (ctx, { change, ownerId, actor }): Promise<SavedCustomer> =>
    saveLinkedCustomer(ctx, change, ownerId, actor),
});

async function saveLinkedCustomer(
  ctx: ActionCtx,
  change: CustomerChange,
  ownerId: string,
  actor: string,
): Promise<SavedCustomer> {
  const { save, findLinked } = internal.model.customers.customerLink;
  const link = { externalId: change.externalId, ownerId };
  if ((await ctx.runQuery(findLinked, link)) !== null)
    return await ctx.runMutation(save, { change, owner: null, actor });

  const directory = ownerDirectory();
  if (!directory.isConfigured()) refuse("invalid", "No Kinde tenant is configured");
  const found = await directory.findCustomer(ctx, ownerId);
  if (found.kind === "failed") refuse("unavailable", `The Kinde request failed: ${found.message}`);
  if (found.kind === "not_found")
    refuse("invalid", `Kinde has no ${isOrgCode(ownerId) ? "organization" : "user"} ${ownerId}`);

  const { customerId, email, name } = found;
  const saved: SavedCustomer = await ctx.runMutation(save, {
    change,
    owner: { kindeUserId: ownerId, customerId, email, name },
    actor,
  });
  if (customerId === null) return saved;
  // As sign-in does, read the limits, billing agreements and cycle start from Kinde, and catch up on earlier billing
  // events.
  const accountId = saved.customer.accountId as Id<"accounts">;
  await refreshLimit(ctx, accountId);
  await ctx.scheduler.runAfter(0, internal.drift.checkOne, { accountId });
  return { ...saved, customer: (await ctx.runQuery(findLinked, link)) ?? saved.customer };
}

export const save = internalMutation({
  args: { change: v.object(customerArgs), owner: v.union(kindeOwnerValidator, v.null()), actor: v.string() },
  returns: savedCustomerValidator,
  handler: (ctx, { change, owner, actor }) => saveCustomer(ctx, change, owner, actor, Date.now()),
});

/** Returns the customer if it is linked to this owner and its Kinde billing customer is known, and null otherwise. */
export const findLinked = internalQuery({
  args: { externalId: v.string(), ownerId: v.string() },
  returns: v.union(customerValidator, v.null()),
  handler: async (ctx, { externalId, ownerId }) => {
    const account = await findAccountByExternalId(ctx, externalId);
    return account?.kindeUserId === ownerId && account.customerId !== null
      ? await viewCustomer(ctx, account, Date.now())
      : null;
  },
});
