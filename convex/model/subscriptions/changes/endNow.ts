import type { ObjectType } from "convex/values";
import type { Stripe } from "stripe";
import { cancelNow, withdrawUnpaidChange } from "../../../../lib/providers/stripe/changes";
import { isMissingResourceError, requireOkResponse } from "../../../../lib/providers/stripe/client";
import { expandedObject, idOf } from "../../../../lib/providers/stripe/expandable";
import { readUnusedFee } from "../../../../lib/providers/stripe/unused-fee";
import { internal } from "../../../_generated/api";
import { refuse } from "../../../lib/refuse";
import { withAdvice } from "../../../../lib/shared/warning";
import { changeExclusively } from "../sales/attach";
import { checkWithdrawable } from "./current";
import type { endArgs, EndQuote, EndResult } from "./endQuote";
import { flushUsage } from "../reads/complete";
import type { Buyer } from "../sales/buyer";
import { type Ctx, refreshBuyer } from "../sales/checkout";

/**
 * Ends a subscription now, with a final invoice for its usage. The request names the subscription, so that a late repeat
 * cannot end one that the customer has bought since.
 */
export function endSubscriptionNow(ctx: Ctx, request: ObjectType<typeof endArgs>): Promise<EndResult> {
  if (!request.dryRun && request.subscriptionId === undefined)
    refuse("invalid", "Send the subscriptionId to end. A request with dryRun returns it, with the amounts");
  return changeExclusively(ctx, request, (stripe, buyer) => end(ctx, stripe, buyer, request));
}

async function end(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  { externalId, subscriptionId, dryRun }: ObjectType<typeof endArgs>,
): Promise<EndResult> {
  // A dry run skips the fresh read, because that read can finish an earlier change at Stripe.
  const buyer = dryRun ? known : await refreshBuyer(ctx, stripe, known, { externalId });
  const { customer, accountId } = buyer;
  const id =
    subscriptionId ?? customer.subscription?.id ?? refuse("not_found", "This customer has no subscription");
  const subscription = await requireOkResponse(
    stripe.subscriptions.retrieve(id, { expand: ["latest_invoice"] }),
  ).catch((error: unknown) => {
    if (!isMissingResourceError(error, "subscription")) throw error;
    return refuse(
      "not_found",
      `Stripe has no subscription ${id}. Send the subscriptionId that dryRun returns`,
    );
  });
  if (idOf(subscription.customer) === customer.stripeCustomerId && subscription.status === "canceled")
    return { customer, quote: null };
  checkEndable(buyer, subscription);
  await checkWithdrawable(stripe, subscription);

  const steps = internal.model.subscriptions.changes.endQuote;
  const currency = subscription.currency.toUpperCase();
  const quote: EndQuote = await ctx.runQuery(steps.quote, {
    externalId,
    subscriptionId: id,
    currency,
    paidFee: await readUnusedFee(stripe, subscription, Date.now()),
    nowMs: Date.now(),
  });
  if (dryRun) return { customer, quote };
  if (quote.runningJobIds.length > 0)
    refuse(
      "customer_conflict",
      withAdvice(
        `No invoice would bill the usage of running jobs, such as ${quote.runningJobIds[0]}. Pause the customer, and try again once its jobs have ended`,
        `To end one now, use POST /jobs/{jobId}/settle`,
      ),
    );

  await flushUsage(ctx, accountId, "The subscription cannot end");
  await ctx.runMutation(steps.begin, { accountId, subscriptionId: id, actor: ctx.actor });
  await withdrawUnpaidChange(stripe, subscription);
  await cancelNow(stripe, id);
  return { customer: (await refreshBuyer(ctx, stripe, buyer, { externalId })).customer, quote };
}

function checkEndable(
  { customer, subscriber, dormantIds }: Buyer,
  { id, latest_invoice: latest }: Stripe.Subscription,
): void {
  if (customer.subscription === undefined && dormantIds.includes(id))
    refuse(
      "customer_conflict",
      `The subscription ${id} is unpaid or paused. End it with DELETE /customers/{externalId}/subscription`,
    );
  if (id !== customer.subscription?.id)
    refuse(
      "customer_conflict",
      `The subscription ${id} does not set this customer's plan. Send the subscriptionId that dryRun returns, or end this one in Stripe`,
    );
  if (subscriber?.isBeforeSwap)
    refuse(
      "customer_conflict",
      `The subscription ${id} does not have all of its usage prices yet. Try again in a few minutes, and check the inbox for an error`,
    );
  // Stripe stops collecting an ended subscription's invoices, so a draft's usage would never be billed.
  const invoice = expandedObject(latest);
  if (invoice?.status === "draft" && invoice.automatically_finalizes_at !== null)
    refuse(
      "customer_conflict",
      `The renewal invoice ${invoice.id} is still a draft. Try again once Stripe has finalized it, usually an hour after the renewal`,
    );
}
