import { formatMoney } from "../../../../lib/rules/billing/money";
import type { Chargeback } from "../../../../lib/providers/stripe/invoices";
import { isBelowMinimum } from "../../../../lib/providers/stripe/limits";
import { dashboardUrl } from "../../../../lib/providers/stripe/settings";
import type { FetchedCustomer } from "../../../../lib/providers/stripe/subscriptions";
import { dayName } from "../../../../lib/shared/instant";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { setReviewFinding } from "../../reviews/findings";
import { newestReview } from "../../reviews/reads";

/** Opens the reviews about money that was returned or credited to a subscriber. */

/** Opens a review if the fee of the current period was refunded, and withdraws it if that refund has failed. */
export async function reviewRefundedFee(
  ctx: MutationCtx,
  { _id: accountId, stripeSubscription }: Doc<"accounts">,
  { subscriptionId, invoiceId, refundedFee: fee, currency }: Chargeback,
  nowMs: number,
): Promise<void> {
  if (subscriptionId === undefined || subscriptionId !== stripeSubscription?.id) return;
  const [kind, about] = ["stripe_fee_refunded", { subject: subscriptionId, accountId }] as const;
  if (fee !== undefined && fee.untilMs > nowMs) {
    const amount = formatMoney(fee.amount, currency);
    const paidUntil = dayName(fee.untilMs);
    const url = dashboardUrl(process.env, `subscriptions/${subscriptionId}`);
    await setReviewFinding(ctx, kind, about, { subscriptionId, invoiceId, amount, paidUntil, url }, nowMs);
    return;
  }
  const open = await newestReview(ctx, kind, subscriptionId, "open");
  if (open?.facts?.["invoiceId"] === invoiceId) await setReviewFinding(ctx, kind, about, null, nowMs);
}

/** Opens a review if a former subscriber has credit. Using the credit or subscribing again withdraws it. */
export async function reviewCreditLeft(
  ctx: MutationCtx,
  { _id: accountId }: Doc<"accounts">,
  subject: string,
  { customer, subscriptions, credit }: FetchedCustomer,
  nowMs: number,
): Promise<void> {
  if (customer !== "exists" || subscriptions.length === 0) return;
  const url = dashboardUrl(process.env, `customers/${subject}`);
  const isLeft = credit !== undefined && !isBelowMinimum(credit.amount, credit.currency);
  const facts = isLeft ? { amount: formatMoney(credit.amount, credit.currency), url } : null;
  await setReviewFinding(ctx, "stripe_credit_left", { subject, accountId }, facts, nowMs);
}
