/** Decides which options a plan's request leaves out, and what the manual says that the plan then has. */
import { isDeepStrictEqual } from "node:util";
import type { RandomChoices } from "./chance.ts";
import { FEATURES, MEMBERS, MEMBERS_PER_SEAT } from "./features.ts";
import { hasIncluded, planOverageOf } from "./judge/free-usage.ts";
import type { PlanRequest } from "./judge/operations.ts";
import { STRIPE_FEATURES } from "./stripe.ts";

interface SentPlan {
  /** The whole plan, for the billing model. */
  readonly expected: PlanRequest;
  readonly sent: object;
}

/** More overage than any run uses. A request cannot make a feature that the plan sells free and unlimited. */
const AMPLE_OVERAGE = 1e9;

const isSold = (plan: PlanRequest | undefined, feature: string): boolean =>
  hasIncluded(plan, feature) || plan?.prices?.[feature] !== undefined;

/** Without `chance`, every option is sent. */
export function withOptions(
  stored: PlanRequest | undefined,
  picked: PlanRequest,
  chance: RandomChoices | null,
): SentPlan {
  const omits = (): boolean => !picked.isAddOn && (chance?.happens(0.4) ?? false);
  const mayWait = stored !== undefined && !picked.effective && !picked.correctFee && omits();
  // An edit that may wait keeps the limits, caps and `maxOverage`, which would apply at once without the rest.
  const kept = mayWait && { limits: stored.limits, caps: stored.caps, maxOverage: stored.maxOverage };
  const [keepsPrices, keepsProration] = [omits(), omits()];
  const plan = { ...picked, ...kept, ...(keepsPrices && { prices: stored?.prices }) };
  const [limits, maxOverage] = [{ ...plan.limits }, { ...plan.maxOverage }];
  const [sentLimits, sentOverage] = [{ ...limits }, { ...maxOverage }];
  for (const feature of picked.isAddOn ? [] : FEATURES) {
    const losesPrice = stored?.prices?.[feature] && !plan.prices?.[feature];
    const keptLimit = isSold(stored, feature) ? stored!.limits![feature]! : null;
    const mayChange = !mayWait && !plan.effective;
    // Only a stated limit leaves it to a Stripe meter to bill usage without a price.
    const isMetered = STRIPE_FEATURES.includes(feature) && !plan.prices?.[feature] && keptLimit === null;
    if (isSold(plan, feature) && (mayChange || keptLimit === limits[feature]) && omits() && !isMetered) {
      limits[feature] = keptLimit;
      delete sentLimits[feature];
      // A request that removes a price must say how much becomes free.
      if (losesPrice && keptLimit !== null) sentOverage[feature] = maxOverage[feature] ??= AMPLE_OVERAGE;
    }
    const isOpen = limits[feature] === null && !plan.prices?.[feature] && maxOverage[feature] === undefined;
    if (!isOpen || STRIPE_FEATURES.includes(feature) || !(isSold(plan, feature) || isSold(stored, feature)))
      continue;
    const stopsByDefault = hasIncluded(plan, feature) && (!stored || planOverageOf(stored, feature) === 0);
    if (!stopsByDefault || chance === null) maxOverage[feature] = sentOverage[feature] = AMPLE_OVERAGE;
  }
  const isDefaultTime = mayWait && isDeepStrictEqual(maxOverage, { ...stored.maxOverage });
  const hasMonthlyUnits = [...FEATURES, MEMBERS].some(
    (each) => plan.included?.[each] || plan.includedPerSeat[each],
  );
  const isProratedByDefault = plan.fee && hasMonthlyUnits && Object.keys(plan.rollover ?? {}).length === 0;
  const prorateIncluded = keepsProration
    ? (stored?.prorateIncluded ?? (isProratedByDefault ? true : undefined))
    : plan.prorateIncluded;
  return {
    expected: { ...plan, isDefaultTime, limits, maxOverage, prorateIncluded },
    sent: {
      ...plan,
      limits: sentLimits,
      maxOverage: sentOverage,
      prices: keepsPrices ? undefined : (plan.prices ?? {}),
      prorateIncluded: keepsProration ? undefined : plan.prorateIncluded,
      effective: isDefaultTime ? undefined : (plan.effective ?? "now"),
    },
  };
}

/** Every edit of a plan keeps its members per seat. Only the seats and the plan then change a customer's limit. */
export function withMembers(request: PlanRequest): PlanRequest {
  if (request.isAddOn) return request;
  return {
    ...request,
    limits: { ...request.limits, [MEMBERS]: null },
    includedPerSeat: { ...request.includedPerSeat, [MEMBERS]: MEMBERS_PER_SEAT[request.key]! },
  };
}
