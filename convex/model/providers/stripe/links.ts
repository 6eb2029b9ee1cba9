import { stripeSettings } from "../../../../lib/stripe/settings";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/functions";
import { agreementsOf } from "../../../lib/lookups";
import { isAtProvider } from "../../../../lib/billing/provider";

/*
 * A link to a Stripe customer is an agreement. It overlays the account's local agreement, which has no end, so usage
 * before and after the link goes to local meters and is never sent.
 */

export function requireStripe(field: string): void {
  if (stripeSettings(process.env) === null)
    refuse("invalid", `${field} needs Stripe, which is turned off. Set HOLDFAST_STRIPE_KEY first`);
}

/** Links, relinks or, for null, unlinks the account. Returns the value to show as its Stripe customer. */
export async function linkStripeCustomer(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  wanted: string | null | undefined,
  nowMs: number,
): Promise<string | undefined> {
  const stripeCustomerId = wanted ?? undefined;
  if (wanted === undefined || stripeCustomerId === account.stripeCustomerId) return account.stripeCustomerId;
  if (stripeCustomerId !== undefined) await checkLink(ctx, account, stripeCustomerId);

  const accountId = account._id;
  const agreements = await agreementsOf(ctx, accountId);
  const current = agreements.find(({ provider, untilMs }) => provider === "stripe" && untilMs === null);
  if (current !== undefined) await ctx.db.patch(current._id, { untilMs: Math.max(nowMs, current.fromMs) });
  await ctx.db.patch(accountId, { stripeCustomerId });
  if (stripeCustomerId !== undefined) {
    await ctx.db.insert("agreements", {
      accountId,
      agreementId: `stripe:${accountId}:${agreements.length}`,
      provider: "stripe",
      stripeCustomerId,
      planKey: null,
      fromMs: nowMs,
      untilMs: null,
    });
  }
  return stripeCustomerId;
}

async function checkLink(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  stripeCustomerId: string,
): Promise<void> {
  requireStripe("stripeCustomerId");
  if (isAtProvider(account))
    refuse("customer_conflict", "Kinde bills this customer, so it cannot be linked to Stripe");
  // Stripe sums by its own customer, so two accounts on one could not be reconciled.
  const other = await ctx.db
    .query("accounts")
    .withIndex("by_stripe_customer", (q) => q.eq("stripeCustomerId", stripeCustomerId))
    .first();
  if (other !== null) {
    const message = `${stripeCustomerId} is already linked to the customer ${JSON.stringify(other.externalId)}`;
    refuse("customer_conflict", message);
  }
}
