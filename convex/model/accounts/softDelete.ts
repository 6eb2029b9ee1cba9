import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findHostedPurchase } from "../../lib/lookups";
import { deleteSessionsOf } from "../../lib/sessions";
import { rememberTrial } from "./pastTrials";
import { linkStripeCustomer } from "../providers/stripe/links";
import { indexCustomer } from "../records/customerIndex";
import { quantitiesOf } from "../usage/quantities";

/** The values that replace a customer's personal details in an account row that must be kept. */
export const ERASED_PERSONAL_FIELDS = {
  email: null,
  name: "Deleted customer",
  profile: null,
  externalId: undefined,
  caps: undefined,
  latestChange: undefined,
};

/**
 * Marks an account as deleted. Access ends with this transaction, because every entry point checks for deletion. Keys,
 * links and reminders are handled afterwards in batches, so that a large number of such rows cannot make the deletion
 * fail.
 */
export async function markDeleted(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  deletedAtMs: number,
): Promise<Doc<"accounts">> {
  const fields = { deletedAtMs, ...ERASED_PERSONAL_FIELDS };
  await ctx.db.patch(account._id, fields);
  await rememberTrial(ctx, account);
  await indexCustomer(ctx, account._id);
  await linkStripeCustomer(ctx, account, null, deletedAtMs);
  await deleteUnconfirmedDrift(ctx, account._id);
  if (account.kindeUserId !== null) await deleteSessionsOf(ctx, account.kindeUserId);
  // Delete the hosted purchase, because its URL can open an invoice with the customer's name and address.
  const purchase = await findHostedPurchase(ctx, account._id);
  if (purchase !== null) await ctx.db.delete(purchase._id);
  await ctx.scheduler.runAfter(0, internal.tombstone.revokeKeys, { accountId: account._id });
  await ctx.scheduler.runAfter(0, internal.tombstone.disableLinks, { accountId: account._id, cursor: null });
  await ctx.scheduler.runAfter(0, internal.reminders.cancelAll, { accountId: account._id });
  await ctx.scheduler.runAfter(0, internal.tombstone.eraseReminders, {
    accountId: account._id,
    cursor: null,
  });
  if (account.termsSinceMs !== undefined)
    await ctx.scheduler.runAfter(0, internal.tombstone.eraseEarlierTerms, { accountId: account._id });
  if ((await quantitiesOf(ctx, account._id)).length > 0)
    await ctx.scheduler.runAfter(0, internal.tombstone.eraseQuantities, { accountId: account._id });
  const summaries = ctx.db
    .query("usageSummaries")
    .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", account._id));
  if ((await summaries.first()) !== null)
    await ctx.scheduler.runAfter(0, internal.tombstone.eraseSummaryLabels, {
      accountId: account._id,
      cursor: null,
    });
  return { ...account, ...fields };
}

/**
 * Deletes any plan difference that the drift check has seen once for this account and not yet confirmed. Use this when
 * no second read of the provider will follow.
 */
export async function deleteUnconfirmedDrift(ctx: MutationCtx, accountId: Id<"accounts">): Promise<void> {
  const sighting = await ctx.db
    .query("driftSightings")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .unique();
  if (sighting !== null) await ctx.db.delete(sighting._id);
}
