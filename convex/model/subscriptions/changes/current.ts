import type { Stripe } from "stripe";
import { feeMonthsOf, isYearly } from "../../../../lib/rules/pricing/fees";
import { type Holding, type Item, rebase, type Renewal } from "../../../../lib/rules/subscriptions/renewal";
import { must } from "../../../../lib/shared/assert";
import {
  type SubscriptionItemsChange,
  changesInterval,
  buildItemChange,
  hasExpectedInterval,
  isCancellationScheduled,
  paidUntil,
} from "../../../../lib/providers/stripe/changes";
import { requireOkResponse } from "../../../../lib/providers/stripe/client";
import { idOf } from "../../../../lib/providers/stripe/expandable";
import { isBeingPaid } from "../../../../lib/providers/stripe/reads";
import type { StoredRenewal } from "../../../../lib/providers/stripe/renewals";
import {
  isScheduledAs,
  readScheduledRenewal,
  type Subscribed,
} from "../../../../lib/providers/stripe/schedules";
import { refuse } from "../../../lib/refuse";
import type { LocalPlan } from "../../catalog/plans";
import type { Buyer } from "../sales/buyer";

/** The reads and checks that precede every change of a subscription. */

export interface CurrentSubscription extends Subscribed {
  readonly buyer: Buyer;
  readonly plan: LocalPlan;
  readonly now: Holding;
  readonly renewal: Renewal;
  /** An increase that is waiting for its payment. */
  readonly unpaid?: StoredRenewal["ifChanged"];
  /** The seller's schedule has changes that `renewal` lacks. Only a request with a whole choice replaces them. */
  readonly hasOtherChange: boolean;
  /** The seller's schedule has terms that only a cancellation removes. */
  readonly hasOtherSchedule: boolean;
}

export async function readCurrentSubscription(stripe: Stripe, buyer: Buyer): Promise<CurrentSubscription> {
  const { customer, renewal: stored, displacedMove } = buyer;
  const { id } =
    customer.subscription ??
    refuse(
      "not_found",
      "This customer has no subscription. Start one with POST /customers/{externalId}/checkout-sessions",
    );
  const subscription = await requireOkResponse(stripe.subscriptions.retrieve(id, { expand: ["schedule"] }));
  const plan = must(buyer.currentPlan, "the current plan is missing");
  const isCanceled = isCancellationScheduled(subscription);
  const now = { planKey: plan.key, seats: customer.seats, addOns: customer.addOns ?? {}, isCanceled };
  const plans = [plan, ...[buyer.nextPlan ?? []].flat(), ...buyer.addOns];
  const current = { buyer, plan, subscription, now, plans, hasOtherChange: false, hasOtherSchedule: false };
  // Stripe's next phase may be stale, and is never the seller's while the record exists.
  if (stored?.subscriptionId === id)
    return { ...current, renewal: rebase(stored.wanted, stored.from, now), unpaid: stored.ifChanged };

  const adopted = await readScheduledRenewal(stripe, current);
  const hiddenMove = displacedMove?.planKey === plan.key ? displacedMove.items : undefined;
  return {
    ...current,
    renewal: { ...adopted, isCanceled, move: adopted?.move ?? hiddenMove },
    hasOtherChange: adopted === null || !isScheduledAs(current, adopted),
    hasOtherSchedule: adopted === null,
  };
}

/** `isPartial` is set for a change that must keep everything else that is scheduled. */
export function checkSubscriptionChangeable(
  { buyer, subscription: { id }, hasOtherChange, hasOtherSchedule }: CurrentSubscription,
  isPartial: boolean,
): void {
  if (buyer.subscriber?.isBeforeSwap)
    refuse(
      "customer_conflict",
      `The last upgrade of ${id} is not finished. Try again in a few minutes, and check the inbox for its error`,
    );
  if (isPartial ? hasOtherChange : hasOtherSchedule)
    refuse(
      "customer_conflict",
      `This change would delete what is scheduled for ${id} in Stripe. Make the change there, or release the schedule first`,
    );
}

/** Throws if the subscription is set to end after its next renewal. Holdfast schedules nothing beside a cancellation. */
export function checkEndsWithPeriod({ subscription, plan }: CurrentSubscription): void {
  if ((subscription.cancel_at ?? 0) > paidUntil(buildItemChange(subscription, [], plan.stripePriceIds)))
    refuse(
      "customer_conflict",
      `The subscription ${subscription.id} is set to end after this period, which a scheduled change would undo. Make the change in Stripe`,
    );
}

/** Throws if an unpaid increase cannot be withdrawn, because Stripe does not void an invoice that is being paid. */
export async function checkWithdrawable(
  stripe: Stripe,
  { pending_update: pending, latest_invoice: invoice }: Stripe.Subscription,
): Promise<void> {
  if (pending !== null && invoice !== null && (await isBeingPaid(stripe, { id: idOf(invoice) })))
    refuse(
      "customer_conflict",
      `A bank debit for the upgrade's invoice ${idOf(invoice)} is in progress, and cannot be withdrawn. Try again once it has succeeded or failed. To stop the customer's usage until then, pause the customer`,
    );
}

/** Builds the change that moves the subscription to plan `to` with the given items. */
export function buildPlanChange(
  { subscription, plan }: CurrentSubscription,
  to: LocalPlan,
  items: readonly Item[],
): SubscriptionItemsChange {
  const { id, currency, billing_mode: mode } = subscription;
  const change = { ...buildItemChange(subscription, items, plan.stripePriceIds), months: feeMonthsOf(to) };
  if (to.currency?.toLowerCase() !== currency)
    refuse("customer_conflict", `Only a subscription in ${to.currency} can move to the plan "${to.key}"`);
  if (!change.own.every(({ price }) => hasExpectedInterval(price, plan)))
    refuse(
      "customer_conflict",
      `The subscription ${id} has a price with another interval than the plan "${plan.key}" lists. Change it in Stripe`,
    );
  const isMixed = isYearly(to) && items.some(({ meterId }) => meterId !== undefined);
  if (mode.type === "classic" && (isMixed || changesInterval(change)))
    refuse(
      "customer_conflict",
      `The subscription ${id} is in Stripe's classic billing mode, which cannot combine or exchange monthly and yearly prices here. First move it to flexible mode with subscriptions.migrate, which cannot be undone`,
    );
  return change;
}
