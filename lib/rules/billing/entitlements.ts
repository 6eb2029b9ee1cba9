export interface Entitlement {
  readonly featureKey: string;
  /** The most units of a cycle; null means unlimited. A whole number from 0 to 2^53 - 1. */
  readonly limitUnits: number | null;
  /** The price of one unit, if the provider states it. May be a fraction. */
  readonly unitCents?: number;
}

export type FeatureLimit =
  | { readonly kind: "limit"; readonly limitUnits: number | null }
  /** The customer is not entitled to the feature at all. */
  | { readonly kind: "none" };

/**
 * The limit of one feature. Two entitlements to it, as an old and a new agreement may give for a moment, count as the
 * larger: being entitled twice is not less than once, and a sum would grant what nobody sold.
 */
export function limitOf(entitlements: readonly Entitlement[], featureKey: string): FeatureLimit {
  const limits = entitlements.filter((row) => row.featureKey === featureKey).map((row) => row.limitUnits);
  if (limits.length === 0) return { kind: "none" };
  return { kind: "limit", limitUnits: limits.reduce(larger) };
}

function larger(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : Math.max(a, b);
}
