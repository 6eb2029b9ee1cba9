import { FEATURE_TOKENS } from "../../../lib/billing/features.ts";
import { isAtProvider, type ProviderName } from "../../../lib/billing/provider.ts";

/** The plans that are offered. Their keys and limits are set at the provider, whose own page has the last word. */
export interface OfferedPlan {
  readonly key: string;
  readonly name: string;
  readonly monthlyPriceCents: number;
  readonly tokensUnits: number;
  /** On top of the monthly price. */
  readonly clickPriceCents: number;
  readonly about: string;
}

export const PLANS: readonly OfferedPlan[] = [
  {
    key: "customer_free_plan",
    name: "Free",
    monthlyPriceCents: 0,
    tokensUnits: 10_000,
    clickPriceCents: 0,
    about: "For evaluation.",
  },
  {
    key: "customer_starter_plan",
    name: "Starter",
    monthlyPriceCents: 900,
    tokensUnits: 30_000,
    clickPriceCents: 0.2,
    about: "For one worker.",
  },
  {
    key: "customer_pro_plan",
    name: "Pro",
    monthlyPriceCents: 2_900,
    tokensUnits: 100_000,
    clickPriceCents: 0.1,
    about: "For concurrent workers.",
  },
];

/** The name of a plan, or its key when it is not one of the offered. */
export function planName(planKey: string): string {
  return PLANS.find(({ key }) => key === planKey)?.name ?? planKey;
}

/** The highest limit of a feature among the plans on offer, which limit only tokens. */
export function largestUnitsOf(feature: string = FEATURE_TOKENS): number {
  return feature === FEATURE_TOKENS ? Math.max(...PLANS.map(({ tokensUnits }) => tokensUnits)) : 0;
}

/** Whether an upgrade would raise this limit. A limit that an operator set does not follow the provider's plan. */
export function hasLargerPlan(
  feature: string,
  limit: { readonly limitUnits: number | null; readonly provider: ProviderName } | null,
): boolean {
  return limit !== null && isAtProvider(limit) && (limit.limitUnits ?? Infinity) < largestUnitsOf(feature);
}
