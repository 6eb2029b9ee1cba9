import { getOwnProperty } from "../../shared/own-value.ts";
import { FEATURE_CLICKS } from "../billing/features.ts";

/**
 * Returns a plan's limit, or null for unlimited. A feature that the plan omits has a limit of 0, as it does at Kinde.
 * Omitted clicks are unlimited, and so are the clicks of a customer without a plan.
 */
export function planLimitOf(
  plan: { readonly limits: Readonly<Record<string, number | null>> } | null,
  feature: string,
): number | null {
  const units = getOwnProperty(plan?.limits, feature);
  if (units !== undefined) return units;
  return feature === FEATURE_CLICKS ? null : 0;
}
