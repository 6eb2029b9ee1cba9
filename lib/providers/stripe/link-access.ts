import { isYearly } from "../../rules/pricing/fees.ts";
import {
  customerMonthlyFee,
  hasScheduledSeats,
  type Plan,
  scaledMonthlyFee,
  type Shopper,
  switchesBillingInterval,
} from "./shopper.ts";

export type LinkAccess =
  | { readonly kind: "hidden" | "for_sale" }
  | { readonly kind: "unavailable"; readonly reason: string };

/** What the hosted page can offer: another plan, other seats of the current one, or to undo a scheduled change. */
export type OfferedChange =
  | { readonly kind: "plan" | "seats"; readonly plan: Plan; readonly seats: number }
  | { readonly kind: "undo" };

/** Decides what a usage link does with a change of a subscription. Only a link that `mayLower` it lets the buyer pay less. */
export function linkAccessTo(shopper: Shopper, change: OfferedChange, mayLower: boolean = false): LinkAccess {
  const { customer, scheduledPlan = null, isIntervalChanging } = shopper;
  if (customer.subscription === undefined) return { kind: "for_sale" };
  const { plan, seats } =
    change.kind === "undo"
      ? { plan: scheduledPlan, seats: customer.nextPlan?.seats ?? customer.seats }
      : change;
  const rise = scaledMonthlyFee(plan, seats) - customerMonthlyFee(shopper);
  const removesSeats = rise < 0n && seats < customer.seats;
  // A yearly plan usually costs less per month, but switching to it still counts as an upgrade.
  const switchesInterval =
    change.kind === "undo"
      ? isIntervalChanging
      : plan && isYearly(plan) && switchesBillingInterval(shopper, plan);

  if (change.kind === "undo") {
    // A link undoes only a change that it could have made.
    const couldMake = mayLower ? switchesInterval || rise < 0n : switchesInterval && !removesSeats;
    return { kind: couldMake ? "for_sale" : "hidden" };
  }
  // A change to the same fee would apply at once and for free, so it is never offered.
  if (change.kind === "plan" && !switchesInterval && (mayLower ? rise === 0n : rise <= 0n))
    return { kind: "hidden" };
  if (mayLower) return { kind: "for_sale" };
  if (hasScheduledSeats(customer))
    return { kind: "unavailable", reason: "Fewer seats are scheduled. Contact the seller to change that" };
  return removesSeats
    ? { kind: "unavailable", reason: "Contact the seller to remove seats" }
    : { kind: "for_sale" };
}
