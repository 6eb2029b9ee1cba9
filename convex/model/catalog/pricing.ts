import { FIELD_NAMES, FIELDS } from "../../../lib/pricing/fields";
import type { FieldChanges } from "../../../lib/pricing/requests";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { checkLimits, meteredFeatures, requireFeature } from "./features";

/** Checks the fields that a request sets on a plan or a customer. Throws `invalid`. */
export async function checkPricing(ctx: Pick<QueryCtx, "db">, change: FieldChanges): Promise<void> {
  const features = new Set<string>();
  for (const name of FIELD_NAMES) {
    const value = change[name];
    if (value === undefined || value === null) continue;
    const error = FIELDS[name].check?.(value, name);
    if (error) refuse("invalid", error);
    for (const feature of FIELDS[name].features?.(value) ?? []) features.add(feature);
  }
  for (const feature of features) await requireFeature(ctx, feature);
  // A quantity can have a limit, and clicks can have a price.
  await checkLimits(ctx, change.limits ?? {});
  for (const feature of Object.keys(change.prices ?? {})) await meteredFeatures(ctx, feature);
}
