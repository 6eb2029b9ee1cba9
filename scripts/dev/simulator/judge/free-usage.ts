/** The manual's rules for usage that no price bills. */
import { FEATURES } from "../features.ts";
import { STRIPE_FEATURES } from "../stripe.ts";
import type { PlanRequest } from "./operations.ts";

export const hasIncluded = (plan: PlanRequest | undefined, feature: string): boolean =>
  [plan?.included, plan?.includedPerSeat, plan?.includedPerDay].some((units) => units?.[feature]);

/** Usage with neither a price nor a limit stops at the included units, unless a Stripe meter bills it. */
export function planOverageOf(plan: PlanRequest | null | undefined, feature: string): number {
  if (!plan) return Infinity;
  const isUnbilled = plan.prices?.[feature] === undefined && !STRIPE_FEATURES.includes(feature);
  const stops = isUnbilled && plan.limits?.[feature] === null && hasIncluded(plan, feature);
  return plan.maxOverage?.[feature] ?? (stops ? 0 : Infinity);
}

const isBilled = ({ prices }: PlanRequest, feature: string): boolean => (prices?.[feature] ?? "0") !== "0";

/**
 * A customer that has parts of two versions gets no more free units than either gives. It keeps its own limit and
 * `maxOverage` until the price arrives, or gets the listed ones as soon as its price is gone.
 */
export function withoutExtraFreeUnits<Plan extends PlanRequest>(
  mixed: Plan,
  own: PlanRequest,
  listed: PlanRequest,
  seats: number,
): Plan {
  return FEATURES.reduce((plan, feature) => {
    const includedIn = (each: PlanRequest): number =>
      (each.included?.[feature] ?? 0) +
      seats * (each.includedPerSeat[feature] ?? 0) +
      31 * (each.includedPerDay?.[feature] ?? 0);
    const freeIn = (each: PlanRequest): number =>
      Math.min(
        each.limits?.[feature] ?? Infinity,
        includedIn(each) + (isBilled(each, feature) ? 0 : planOverageOf(each, feature)),
      );
    const most = Math.max(freeIn(own), freeIn(listed), includedIn(plan));
    if (freeIn(plan) <= most) return plan;
    const source = isBilled(own, feature) ? listed : own;
    const { [feature]: _mixed, ...others } = plan.maxOverage ?? {};
    const overage = source.maxOverage?.[feature];
    const bounded = {
      ...plan,
      limits: { ...plan.limits, [feature]: source.limits![feature]! },
      maxOverage: overage === undefined ? others : { ...others, [feature]: overage },
    };
    return freeIn(bounded) <= most ? bounded : { ...plan, limits: { ...plan.limits, [feature]: most } };
  }, mixed);
}
