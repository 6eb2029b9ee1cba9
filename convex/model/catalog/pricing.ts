import { convexToJson, type ObjectType, v, type Value } from "convex/values";
import { capsError } from "../../../lib/gate/caps";
import { JOBS_PER_MINUTE_MAX } from "../../../lib/gate/rate";
import { capValidator } from "../../../lib/gate/validators";
import { checkUnits } from "../../../lib/shared/units";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { includedValidator } from "../../tables/validators";
import { requireFeature } from "./features";

/** The settings that plans and customers share. An omitted field stays as it is, and null clears it. */
export const pricingArgs = {
  included: v.optional(v.union(includedValidator, v.null())),
  caps: v.optional(v.union(v.array(capValidator), v.null())),
  jobsPerMinute: v.optional(v.union(v.number(), v.null())),
  models: v.optional(v.union(v.array(v.string()), v.null())),
};

/** The value of a setting after a change. */
export function changed<Value>(stored: Value | undefined, sent: Value | null | undefined): Value | undefined {
  return sent === undefined ? stored : (sent ?? undefined);
}

/** Ignores the order of fields, and those that are undefined. */
export function isSameValue(one: Value, other: Value): boolean {
  return JSON.stringify(convexToJson(one)) === JSON.stringify(convexToJson(other));
}

/** Throws `invalid`. */
export async function checkPricing(
  ctx: Pick<QueryCtx, "db">,
  { included, caps, jobsPerMinute }: ObjectType<typeof pricingArgs>,
): Promise<void> {
  const amounts = Object.entries(included ?? {});
  const errors = [
    ...amounts.map(([feature, units]) => checkUnits(`included.${feature}`, units)?.message),
    capsError(caps ?? []),
    checkUnits("jobsPerMinute", jobsPerMinute ?? 0, { maximum: JOBS_PER_MINUTE_MAX })?.message,
  ];
  for (const error of errors) if (error) refuse("invalid", error);
  const features = new Set([
    ...amounts.map(([feature]) => feature),
    ...(caps ?? []).map(({ feature }) => feature),
  ]);
  for (const feature of features) await requireFeature(ctx, feature);
}

/** The settings that are set, for the audit log. Overrides are left out, because they name people. */
export function pricingDetails({
  included,
  caps,
  jobsPerMinute,
  models,
}: ObjectType<typeof pricingArgs>): Record<string, string | number> {
  return {
    ...(included && { included: JSON.stringify(included) }),
    ...(caps && { caps: JSON.stringify(caps.map(({ overrides: _overrides, ...cap }) => cap)) }),
    ...(typeof jobsPerMinute === "number" && { jobsPerMinute }),
    ...(models && { models: JSON.stringify(models) }),
  };
}
