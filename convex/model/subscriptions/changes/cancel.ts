import type { Stripe } from "stripe";
import { cancelAtPeriodEnd, cancelNow, withdrawUnpaidChange } from "../../../../lib/providers/stripe/changes";
import { chargesNothing } from "../../../../lib/providers/stripe/phase";
import { editRenewal } from "./renewal";
import type { Buyer } from "../sales/buyer";
import { type Ctx, refreshBuyer, type SaleRequest } from "../sales/checkout";
import { type CurrentSubscription, readCurrentSubscription } from "./current";

/**
 * Cancels unpaid or paused subscriptions immediately. They give the customer no plan, so there is no reason to wait for
 * the period's end.
 */
export async function cancelDormantSubscriptions(stripe: Stripe, ids: readonly string[]): Promise<void> {
  for (const id of ids) await cancelNow(stripe, id);
}

export async function cancelBuyerSubscription(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: SaleRequest,
): Promise<Buyer["customer"]> {
  const buyer = await refreshBuyer(ctx, stripe, known, request);
  await cancelDormantSubscriptions(stripe, buyer.dormantIds);
  if (buyer.dormantIds.length === 0 || buyer.customer.subscription !== undefined)
    await cancelRenewal(ctx, stripe, await readCurrentSubscription(stripe, buyer));
  return (await refreshBuyer(ctx, stripe, buyer, request)).customer;
}

/** Cancels at the period's end, also if the subscription is set to end at another time. */
export async function cancelRenewal(ctx: Ctx, stripe: Stripe, current: CurrentSubscription): Promise<void> {
  const { subscription } = current;
  await editRenewal(
    ctx,
    stripe,
    current,
    (renewal) => ({ ...renewal, isCanceled: true }),
    async () => {
      await cancelAtPeriodEnd(stripe, subscription);
      // A customer that leaves during its trial owes nothing, also not for an earlier attempt to end the trial.
      if (chargesNothing(subscription)) await withdrawUnpaidChange(stripe, subscription);
    },
  );
}
