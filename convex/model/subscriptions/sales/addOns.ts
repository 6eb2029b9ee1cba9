import type { Stripe } from "stripe";
import { chargesNothing } from "../../../../lib/providers/stripe/phase";
import { isFreePlan } from "../../../../lib/rules/billing/prices";
import {
  type AddOns,
  countOf,
  findIncreasedAddOn,
  isBilledAlike,
  storedAddOns,
} from "../../../../lib/rules/pricing/add-ons";
import { itemsOfAddOn } from "../../../../lib/providers/stripe/add-on-items";
import type { Item } from "../../../../lib/rules/subscriptions/renewal";
import { itemOf } from "../../../../lib/providers/stripe/changes";
import { withCustomerTerms } from "../../../../lib/providers/stripe/shopper";
import { itemsOf, matchPrices } from "../../../../lib/providers/stripe/prices";
import { refuse } from "../../../lib/refuse";
import type { LocalPlan } from "../../catalog/plans";
import { checkAddOnFits, refuseDuringTrial } from "../../customers/addOns";
import type { Buyer } from "./buyer";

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
