import type { Stripe } from "stripe";
import type { StoredRenewal } from "../../../../lib/providers/stripe/renewals";
import { writeRenewal } from "../../../../lib/providers/stripe/schedules";
import type { Renewal } from "../../../../lib/rules/subscriptions/renewal";
import { must } from "../../../../lib/shared/assert";
import type { ActionCtx } from "../../../_generated/server";
import { throwStripeApiError } from "../../stripe/refusals";
import type { CurrentSubscription } from "./current";
import { whileClaimed } from "../renewals/write";

type Edit = (renewal: Renewal) => Renewal;

/**
 * Applies `edit` to the renewal, and runs `write`, which by default sends the result to Stripe. The edit also applies if
 * an unpaid increase is paid later.
 */
export async function editRenewal(
  ctx: ActionCtx,
  stripe: Stripe,
  current: CurrentSubscription,
  edit: Edit,
  write: () => Promise<void> = () => writeRenewal(stripe, current, edit(current.renewal)),
): Promise<void> {
  const { renewal, unpaid } = current;
  const ifChanged = unpaid && { ...unpaid, wanted: edit(unpaid.wanted) };
  await requestRenewal(ctx, current, { wanted: edit(renewal), ifChanged }, write);
}

/**
 * Stores what a request asks for, and runs `write`. If that fails, a later read completes it. If Stripe has refused it,
 * that read restores the earlier renewal.
 */
export async function requestRenewal<Result>(
  ctx: ActionCtx,
  { buyer, subscription, now, renewal: wanted, unpaid }: CurrentSubscription,
  asked: Partial<Pick<StoredRenewal, "wanted" | "ifChanged">>,
  write: () => Promise<Result>,
): Promise<Result | undefined> {
  // What is stored gets written, so a request that has outlived its lease would replace a later one.
  if (Date.now() >= (buyer.leaseEndMs ?? Infinity)) throwStripeApiError("Stripe responded too slowly");
  const subject = must(buyer.customer.stripeCustomerId, "the link is missing");
  const before = { subscriptionId: subscription.id, from: now, wanted, ifChanged: unpaid, notBeforeMs: 0 };
  // The request itself may remove the cancellation, which must not count as an edit in Stripe.
  const earlier = { ...before, from: { ...now, isCanceled: false } };
  return await whileClaimed(ctx, { subject, renewal: { ...before, ...asked }, earlier }, write);
}
