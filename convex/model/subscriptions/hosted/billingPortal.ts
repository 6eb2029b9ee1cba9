import { ConvexError, v } from "convex/values";
import type { ContractError } from "../../../../lib/shared/errors";
import { requireOkResponse } from "../../../../lib/providers/stripe/client";
import { internal } from "../../../_generated/api";
import { type ActionCtx, internalMutation } from "../../../_generated/server";
import { internalAction } from "../../../lib/conflictRetry";
import { refuse } from "../../../lib/refuse";
import { findHostedPurchase } from "../../../lib/lookups";
import { writeAuditLog } from "../../records/auditLog";
import { countAttempt } from "./purchase";
import { requireUndeletedAccount } from "../offers/offers";
import { withStripe } from "../reads/refresh";

export const experimental_reuseContext = true;

/** Opens Stripe's billing portal from the hosted page. */

/**
 * Counts the request against the rate limit, and returns the Stripe customer id. This runs before Stripe is called, so
 * failed requests count too.
 */
export const begin = internalMutation({
  args: { accountId: v.string() },
  returns: v.string(),
  handler: async (ctx, args): Promise<string> => {
    const { _id: accountId, stripeCustomerId } = await requireUndeletedAccount(ctx, args.accountId);
    if (stripeCustomerId === undefined)
      refuse("customer_conflict", "There are no billing details before the first purchase");
    const [last, nowMs] = [await findHostedPurchase(ctx, accountId), Date.now()];
    const attempts = countAttempt(last, nowMs);
    // Create a row just to count attempts. Its key is empty, so it cannot be mistaken for a purchase.
    if (last === null)
      await ctx.db.insert("hostedPurchases", { accountId, key: "", offerId: "", ...attempts });
    else await ctx.db.patch(last._id, attempts);
    await writeAuditLog(ctx, {
      actor: "usage page link",
      action: "billing_portal_requested",
      accountId,
      details: {},
      nowMs,
    });
    return stripeCustomerId;
  },
});

export const openPortal = internalAction({
  args: { accountId: v.string(), returnUrl: v.string() },
  returns: v.object({ url: v.string() }),
  handler: (ctx, { accountId, returnUrl }): Promise<{ url: string }> =>
    openBillingPortal(ctx, accountId, returnUrl),
});

async function openBillingPortal(
  ctx: ActionCtx,
  accountId: string,
  returnUrl: string,
): Promise<{ url: string }> {
  const customer: string = await ctx.runMutation(internal.model.subscriptions.hosted.billingPortal.begin, {
    accountId,
  });
  try {
    const { url } = await withStripe((stripe) =>
      requireOkResponse(stripe.billingPortal.sessions.create({ customer, return_url: returnUrl })),
    );
    return { url };
  } catch (error) {
    if (!(error instanceof ConvexError)) throw error;
    // oxlint-disable-next-line no-console -- Stripe's error is for the seller, who finds it in the deployment's log
    console.error(`hosted_billing_failed: account ${accountId}: ${(error.data as ContractError).message}`);
    return refuse("unavailable", "The billing portal could not be opened. Try again, or contact the seller");
  }
}
