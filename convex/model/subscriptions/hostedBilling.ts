import { ConvexError, type Infer, v } from "convex/values";
import { periodFeeOf, periodFeeValidator } from "../../../lib/business/period-fee";
import type { ContractError } from "../../../lib/shared/errors";
import { checked } from "../../../lib/stripe/client";
import { invoiceViewValidator } from "../../../lib/stripe/invoices";
import { stripeSettings } from "../../../lib/stripe/settings";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, type QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { findHostedPurchase } from "../../lib/lookups";
import { decidingSubscription } from "../customers/stripeRules";
import { listInvoices } from "../invoices/store";
import { debtsOf } from "../providers/stripe/debts";
import { recordAct } from "../records/auditLog";
import { currentSubscriberPrices } from "../terms/history";
import type { AccountReader } from "../terms/reader";
import { countAttempt } from "./hostedPurchase";
import { requireShopper } from "./offers";
import { withStripe } from "./refresh";

/** The subscription and invoices on the hosted page. Only opening the billing portal calls Stripe. */

export const hostedSubscriptionValidator = v.object({
  trialEndMs: v.union(v.number(), v.null()),
  cancelAtMs: v.union(v.number(), v.null()),
  fee: v.union(periodFeeValidator, v.null()),
});

export async function hostedSubscription(
  reader: AccountReader,
): Promise<Infer<typeof hostedSubscriptionValidator> | undefined> {
  const { account, nowMs } = reader;
  const subscription = decidingSubscription(account);
  if (subscription === undefined || nowMs >= (subscription.cancelAtMs ?? Infinity)) return undefined;
  const { status, periodEndMs, cancelAtMs } = subscription;
  // The prices of a scheduled change are not read until it applies.
  const isChanging = (account.nextPlanAtMs ?? Infinity) < (cancelAtMs ?? Infinity);
  const fee = isChanging ? null : periodFeeOf(await currentSubscriberPrices(reader), account.seats ?? 1);
  return { trialEndMs: status === "trialing" ? periodEndMs : null, cancelAtMs, fee };
}

export const hostedInvoicesValidator = v.object({
  invoices: v.array(invoiceViewValidator),
  overdueUrl: v.union(v.string(), v.null()),
  canManage: v.boolean(),
});

export async function hostedInvoices(
  ctx: QueryCtx,
  account: Doc<"accounts">,
): Promise<Infer<typeof hostedInvoicesValidator>> {
  const [oldest] = (await debtsOf(ctx, account)).toSorted((a, b) => a.createdAtMs - b.createdAtMs);
  return {
    invoices: await listInvoices(ctx, account),
    overdueUrl: oldest?.url ?? null,
    canManage: account.stripeCustomerId !== undefined && stripeSettings(process.env) !== null,
  };
}

/** Counts the attempt before Stripe is called, so failures count too. Returns the Stripe customer. */
export const begin = internalMutation({
  args: { accountId: v.string() },
  returns: v.string(),
  handler: async (ctx, args): Promise<string> => {
    const { _id: accountId, stripeCustomerId } = await requireShopper(ctx, args.accountId);
    if (stripeCustomerId === undefined)
      refuse("customer_conflict", "There are no billing details before the first purchase");
    const [last, nowMs] = [await findHostedPurchase(ctx, accountId), Date.now()];
    const attempts = countAttempt(last, nowMs);
    // No purchase has an empty key.
    if (last === null)
      await ctx.db.insert("hostedPurchases", { accountId, key: "", offerId: "", ...attempts });
    else await ctx.db.patch(last._id, attempts);
    await recordAct(ctx, {
      actor: "usage page link",
      action: "billing_portal_requested",
      accountId,
      details: {},
      nowMs,
    });
    return stripeCustomerId;
  },
});

export async function openBillingPortal(
  ctx: ActionCtx,
  accountId: string,
  returnUrl: string,
): Promise<{ url: string }> {
  const customer: string = await ctx.runMutation(internal.model.subscriptions.hostedBilling.begin, {
    accountId,
  });
  try {
    const { url } = await withStripe((stripe) =>
      checked(stripe.billingPortal.sessions.create({ customer, return_url: returnUrl })),
    );
    return { url };
  } catch (error) {
    if (!(error instanceof ConvexError)) throw error;
    // oxlint-disable-next-line no-console -- Stripe's error is for the seller, who finds it in the deployment's log
    console.error(`hosted_billing_failed: account ${accountId}: ${(error.data as ContractError).message}`);
    return refuse("unavailable", "The billing portal could not be opened. Try again, or contact the seller");
  }
}
