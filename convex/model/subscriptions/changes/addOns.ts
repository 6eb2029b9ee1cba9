import {
  addOnCountsError,
  type AddOns,
  countOf,
  findDecreasedAddOn,
  isBilledAlike,
} from "../../../../lib/rules/pricing/add-ons";
import { choiceAtRenewal } from "../../../../lib/providers/stripe/renewals";
import { customerMonthlyFee, scaledMonthlyFee } from "../../../../lib/providers/stripe/shopper";
import { refuse } from "../../../lib/refuse";
import type { LocalPlan } from "../../catalog/plans";
import type { Buyer } from "../sales/buyer";
import type { CurrentSubscription } from "./current";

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
