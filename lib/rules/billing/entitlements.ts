export interface Entitlement {
  readonly featureKey: string;
  /** The maximum units per cycle, an integer from 0 to 2^53 - 1. Null means unlimited. */
  readonly limitUnits: number | null;
  /** The price of one unit, if the provider states it. May be a fraction. */
  readonly unitCents?: number;
}

export type FeatureLimit =
  | { readonly kind: "limit"; readonly limitUnits: number | null }
  /** The customer is not entitled to the feature at all. */
  | { readonly kind: "none" };

/**
 * Returns the limit of one feature. If the feature has two entitlements, as when an old and a new billing agreement
 * (subscription) briefly overlap, the larger limit applies. The sum of both limits would grant more than either plan
 * sells.
 */
export function limitOf(entitlements: readonly Entitlement[], featureKey: string): FeatureLimit {
  const limits = entitlements.filter((row) => row.featureKey === featureKey).map((row) => row.limitUnits);
  if (limits.length === 0) return { kind: "none" };
  return { kind: "limit", limitUnits: limits.reduce(larger) };
}

/** Only an amount of 0 means free, because a price with tiers may have no amount. */
export function hasPrice(entitlements: readonly Entitlement[], feature: string): boolean {
  return entitlements.some(({ featureKey, unitCents }) => featureKey === feature && unitCents !== 0);
}

function larger(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : Math.max(a, b);
}
