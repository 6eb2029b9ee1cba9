import { type Infer, v } from "convex/values";
import { FEATURE_CLICKS } from "../../../lib/billing/features";
import { priceKey } from "../../../lib/billing/prices";
import { ownValue } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";

export const warningValidator = v.object({
  code: v.union(v.literal("price_removed"), v.literal("limit_missing"), v.literal("included_above_limit")),
  feature: v.string(),
  message: v.string(),
});
type Warning = Infer<typeof warningValidator>;
type Plan = Pick<Doc<"plans">, "limits" | "included" | "includedPerSeat" | "currency" | "prices">;

/** The effects of saving a plan that may be unintended. */
export function planWarnings(before: Plan | null, plan: Plan): Warning[] {
  const features = new Set(Object.keys({ ...plan.included, ...plan.includedPerSeat, ...plan.prices }));
  features.delete(FEATURE_CLICKS);
  return [...removedPrices(before, plan), ...[...features].flatMap((key) => limitWarning(plan, key) ?? [])];
}

function removedPrices(before: Plan | null, { prices = {} }: Plan): Warning[] {
  const removed = Object.entries(before?.prices ?? {}).filter(([feature]) => !Object.hasOwn(prices, feature));
  return removed.map(([feature, rule]) => ({
    code: "price_removed",
    feature,
    message: `The price of ${feature} (${priceKey({ rule, currency: before?.currency ?? "" })}) was removed. Usage so far keeps it, and new usage has no price`,
  }));
}

function limitWarning(
  { limits, included, includedPerSeat, prices = {} }: Plan,
  feature: string,
): Warning | null {
  const limit = ownValue(limits, feature);
  const units = (ownValue(included, feature) ?? 0) + (ownValue(includedPerSeat, feature) ?? 0);
  if (limit === undefined && (units > 0 || Object.hasOwn(prices, feature))) {
    const message = `${feature} has ${units > 0 ? "included units" : "a price"} but no limit, so every call is refused unless a grant or the customer's own limit covers it. Set limits.${feature}, to null for unlimited`;
    return { code: "limit_missing", feature, message };
  }
  if (typeof limit !== "number" || units <= limit) return null;
  const message = `${feature} has ${units} included units but a limit of ${limit}, so only ${limit} of them can be used`;
  return { code: "included_above_limit", feature, message };
}
