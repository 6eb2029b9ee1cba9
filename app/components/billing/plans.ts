import { FEATURE_CLICKS, FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { hasExternalProvider, type ProviderName } from "../../../lib/rules/billing/provider.ts";
import type { KindePlan } from "../../../lib/providers/kinde/plans.ts";

export type PlanNameLookup = (planKey: string) => string;

/** Returns a function that looks up a plan's name. It returns the key for a plan that is not listed. */
export function planNameLookup(plans: readonly KindePlan[]): (planKey: string | null) => string {
  return (planKey) => plans.find(({ key }) => key === planKey)?.name ?? planKey ?? "No plan";
}

/** The signed-in customer's plan, or null if it has none. */
export function currentPlanKey(me: { readonly planKey: string; readonly hasNoPlan?: true }): string | null {
  return me.hasNoPlan ? null : me.planKey;
}

/**
 * The highest limit of a feature among the offered plans. These plans have limits only for tokens and clicks, so the
 * result is 0 for any other feature.
 */
export function highestPlanLimit(plans: readonly KindePlan[], feature: string = FEATURE_TOKENS): number {
  if (feature !== FEATURE_TOKENS && feature !== FEATURE_CLICKS) return 0;
  return Math.max(...plans.map((plan) => plan[feature] ?? Infinity));
}

/**
 * Whether an upgrade would raise this limit. False for a limit that an operator set, because changing the plan at the
 * provider does not affect it.
 */
export function hasLargerPlan(
  plans: readonly KindePlan[],
  feature: string,
  limit: { readonly limitUnits: number | null; readonly provider: ProviderName } | null,
): boolean {
  return (
    limit !== null &&
    hasExternalProvider(limit) &&
    (limit.limitUnits ?? Infinity) < highestPlanLimit(plans, feature)
  );
}
