import type { Stripe } from "stripe";
import { chargesNothing } from "../../../../lib/providers/stripe/phase";
import { isFreePlan } from "../../../../lib/rules/billing/prices";
import {
  addOnCountsError,
  type AddOns,
  countOf,
  findDecreasedAddOn,
  findIncreasedAddOn,
  isBilledAlike,
  storedAddOns,
} from "../../../../lib/rules/pricing/add-ons";
import { itemsOfAddOn } from "../../../../lib/providers/stripe/add-on-items";
import type { Item } from "../../../../lib/rules/subscriptions/renewal";
import { choiceAtRenewal } from "../../../../lib/providers/stripe/renewals";
import { itemOf } from "../../../../lib/providers/stripe/changes";
import {
  customerMonthlyFee,
  scaledMonthlyFee,
  withCustomerTerms,
} from "../../../../lib/providers/stripe/shopper";
import { itemsOf, matchPrices } from "../../../../lib/providers/stripe/prices";
import { refuse } from "../../../lib/refuse";
import type { LocalPlan } from "../../catalog/plans";
import { checkAddOnFits, refuseDuringTrial } from "../../customers/addOns";
import type { Buyer } from "../sales/buyer";
import type { CurrentSubscription } from "./current";

/** Decides which add-ons a sale or a change of a subscription results in, and finds their items. */

export interface AddOnTarget {
  /** The counts that were sent, or else those that the customer keeps. */
  readonly addOns: AddOns;
  /** The scheduled counts, which a request without `addOns` leaves scheduled. */
  readonly laterAddOns?: AddOns;
  /** The request has `addOns`, which replace the scheduled counts. */
  readonly hasSentAddOns: boolean;
}

/** Returns the add-ons that the buyer has on the plan `to`. Throws `customer_conflict` if it cannot have them. */
export function addOnTargetOf(
  buyer: Buyer,
  to: LocalPlan,
  sent: AddOns | undefined,
  scheduled?: AddOns,
): AddOnTarget {
  const { addOns: held = {}, subscription } = buyer.customer;
  const isStaying = subscription !== undefined && to.key === buyer.currentPlan?.key;
  const addOns = storedAddOns(sent ?? (isStaying || to.fee ? held : {})) ?? {};
  let laterAddOns = sent === undefined && isBilledAlike(buyer.nextPlan, to) ? scheduled : undefined;
  // Keep only decreases, because an increase has not been paid for.
  if (laterAddOns && isBilledAlike(buyer.currentPlan, to))
    laterAddOns = Object.fromEntries(
      Object.entries(laterAddOns).map(([key, count]) => [key, Math.min(count, countOf(held, key))]),
    );
  if (subscription && chargesNothing(subscription) && findIncreasedAddOn(held, addOns)) refuseDuringTrial();
  // A subscriber that stays on its plan may keep an add-on that was added in Stripe, even if it does not fit.
  for (const addOn of buyer.addOns)
    if (countOf(laterAddOns ?? addOns, addOn.key) > (isStaying ? countOf(held, addOn.key) : 0))
      checkAddOnFits(addOn, isStaying ? [to, withCustomerTerms(buyer, to)] : [to], "addOns");
  if (storedAddOns(sent) && isFreePlan(to) && !isStaying)
    refuse(
      "customer_conflict",
      `The plan "${to.key}" is free, so it has no subscription to charge add-ons to. Choose a paid plan, or no add-ons`,
    );
  return { addOns, laterAddOns, hasSentAddOns: sent !== undefined };
}

/** The counts from the renewal on, if a change of them is scheduled. */
export function scheduledAddOnsOf({ now, renewal, plans }: CurrentSubscription): AddOns | undefined {
  return (renewal.addOns ?? renewal.plan?.addOnItems) && choiceAtRenewal(now, renewal, plans).addOns;
}

/**
 * Returns all counts after a partial request for the plan `to`, and the keys whose scheduled decrease it replaces. A plan
 * that the present add-ons do not fit has its own counts, which start from the scheduled ones.
 */
export function mergeAddOns(
  current: CurrentSubscription,
  to: LocalPlan | null,
  sent: AddOns = {},
): { counts: AddOns; keys: string[] } {
  const { buyer, plan, now, renewal } = current;
  const own = (renewal.plan?.addOnItems && scheduledAddOnsOf(current)) ?? {};
  const unknown = Object.keys(sent).find((key) => buyer.addOns.every((addOn) => addOn.key !== key));
  if (unknown !== undefined) refuse("invalid", `No such add-on: ${JSON.stringify(unknown)}`, "addOns");
  const misplaced = Object.keys(sent).find((key) => to === null && countOf(own, key) > 0);
  if (misplaced !== undefined)
    refuse(
      "customer_conflict",
      `The add-on "${misplaced}" is scheduled with the plan "${renewal.plan?.key}". To change its count, also send that plan`,
    );
  const fits = to === null || to.key === plan.key || isBilledAlike(plan, to);
  const isScheduled = renewal.plan?.addOnItems && isBilledAlike(buyer.nextPlan, to);
  const later = isScheduled ? own : to?.fee && { ...now.addOns, ...renewal.addOns };
  const counts = { ...(fits ? now.addOns : later), ...sent };
  const error = addOnCountsError("addOns", counts);
  if (error !== null) refuse("invalid", error);
  return { counts, keys: fits ? Object.keys(sent) : [] };
}

/**
 * Returns the scheduled plan and seats if a request on the current plan and seats lowers an add-on. Both wait for the same
 * renewal, so the decrease joins that move. Throws `customer_conflict` if the add-ons do not fit the scheduled plan,
 * or if its fee is now the higher one.
 */
export function moveJoinedByDecrease(
  buyer: Buyer,
  { addOns, seats = buyer.customer.seats }: { readonly addOns?: AddOns; readonly seats?: number },
): { to: LocalPlan; seats: number } | undefined {
  const { customer, plan, currentPlan, nextPlan } = buyer;
  const isDecrease =
    plan?.key === currentPlan?.key &&
    seats === customer.seats &&
    findDecreasedAddOn(customer.addOns, addOns ?? customer.addOns) !== undefined;
  const isScheduled = customer.subscription?.cancelAtMs === null && customer.nextPlan?.plan === nextPlan?.key;
  if (!isDecrease || !isScheduled || nextPlan === null || nextPlan.key === plan?.key) return undefined;
  const nextSeats = customer.nextPlan?.seats ?? seats;
  if (
    !isBilledAlike(nextPlan, currentPlan) ||
    scaledMonthlyFee(nextPlan, nextSeats) > customerMonthlyFee(buyer)
  )
    refuse(
      "customer_conflict",
      `A move to "${nextPlan.key}" is scheduled, which this decrease would cancel. First undo the move, by choosing "${plan?.key}" alone`,
    );
  return { to: nextPlan, seats: nextSeats };
}

/** Returns the items for these counts. An add-on that the subscription already has keeps its price. */
export async function addOnItemsFor(
  stripe: Stripe,
  buyer: Buyer,
  counts: AddOns,
  subscription?: Stripe.Subscription,
): Promise<Item[]> {
  const items: Item[] = [];
  for (const addOn of buyer.addOns) {
    const own = subscription ? itemsOfAddOn(subscription, addOn).map(itemOf) : [];
    const quantity = countOf(counts, addOn.key);
    if (subscription && quantity === countOf(buyer.customer.addOns, addOn.key)) items.push(...own);
    else if (quantity === 0) continue;
    else if (own.length > 1)
      refuse(
        "customer_conflict",
        `The subscription has several prices of the add-on "${addOn.key}". Change its count in Stripe`,
      );
    else if (own[0]) items.push({ ...own[0], quantity });
    else items.push(...itemsOf(addOn, await matchPrices(stripe, addOn, [], []), quantity));
  }
  return items;
}
