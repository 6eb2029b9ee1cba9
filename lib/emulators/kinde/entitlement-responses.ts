/**
 * Pure functions that serialize an entitlement. The account API and the management API use different names for the same
 * fields.
 */
import type { Entitlement } from "./billing.ts";
import type { HandlerFaults } from "./fault-kinds.ts";

/** The limit that real tenants return for a feature without a maximum, although the specification says null. */
const UNLIMITED_SENTINEL = 2_147_483_647;

type Wire = Record<string, unknown>;

/**
 * Serializes an entitlement. `maxValue`, from the `max_value` query parameter, is returned as the limit of an unlimited
 * feature.
 */
export function serializeEntitlement(
  { id, feature }: Entitlement,
  naming: "feature_code" | "feature_key",
  handlerFaults: HandlerFaults,
  maxValue: number | null = null,
): Wire {
  const keyField = naming === "feature_code" ? "feature_code" : "feature_key";
  return {
    id,
    fixed_charge: 0,
    price_name: feature.unitAmountCents === 0 ? null : feature.name,
    unit_amount: feature.unitAmountCents,
    [keyField]: feature.key,
    feature_name: feature.name,
    ...limitField(feature.limit ?? maxValue, handlerFaults),
    entitlement_limit_min: 0,
  };
}

function limitField(limit: number | null, handlerFaults: HandlerFaults): Wire {
  if (limit !== null) return { entitlement_limit_max: limit };
  if (handlerFaults.has("unlimited_missing")) return {};
  return { entitlement_limit_max: handlerFaults.has("unlimited_null") ? null : UNLIMITED_SENTINEL };
}
