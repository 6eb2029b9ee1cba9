import { type ObjectType, v } from "convex/values";
import { FLAGS_MAX, RUNNING_JOBS_MAX } from "../../../lib/billing/access";
import { KEY_PATTERN, KEY_RULE } from "../../../lib/billing/features";
import { capsError } from "../../../lib/gate/caps";
import { JOBS_PER_MINUTE_MAX } from "../../../lib/gate/rate";
import { capValidator } from "../../../lib/gate/validators";
import { checkUnits } from "../../../lib/shared/units";
import type { Doc } from "../../_generated/dataModel";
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
  flags: v.optional(v.union(v.record(v.string(), v.boolean()), v.null())),
  maxRunningJobs: v.optional(v.union(v.number(), v.null())),
  lowBalance: v.optional(v.union(v.record(v.string(), v.number()), v.null())),
};

type Access = { [Field in "flags" | "maxRunningJobs" | "lowBalance"]: Doc<"plans">[Field] | undefined };

/** `flags`, `maxRunningJobs` and `lowBalance` after a change. */
export function changedAccess(
  stored: Partial<Access> | null,
  change: ObjectType<typeof pricingArgs>,
): Access {
  return {
    flags: changed(stored?.flags, change.flags),
    maxRunningJobs: changed(stored?.maxRunningJobs, change.maxRunningJobs),
    lowBalance: changed(stored?.lowBalance, change.lowBalance),
  };
}

/** The value of a setting after a change. */
export function changed<Value>(stored: Value | undefined, sent: Value | null | undefined): Value | undefined {
  return sent === undefined ? stored : (sent ?? undefined);
}

/** Throws `invalid`. */
export async function checkPricing(
  ctx: Pick<QueryCtx, "db">,
  { included, caps, jobsPerMinute, flags, maxRunningJobs, lowBalance }: ObjectType<typeof pricingArgs>,
): Promise<void> {
  const amounts = Object.entries(included ?? {});
  const thresholds = Object.entries(lowBalance ?? {});
  const errors = [
    ...amounts.map(([feature, units]) => checkUnits(`included.${feature}`, units)?.message),
    capsError(caps ?? []),
    checkUnits("jobsPerMinute", jobsPerMinute ?? 0, { maximum: JOBS_PER_MINUTE_MAX })?.message,
    flagsError(Object.keys(flags ?? {})),
    checkUnits("maxRunningJobs", maxRunningJobs ?? 0, { maximum: RUNNING_JOBS_MAX })?.message,
    ...thresholds.map(([feature, units]) => checkUnits(`lowBalance.${feature}`, units)?.message),
  ];
  for (const error of errors) if (error) refuse("invalid", error);
  const features = new Set([
    ...[...amounts, ...thresholds].map(([feature]) => feature),
    ...(caps ?? []).map(({ feature }) => feature),
  ]);
  for (const feature of features) await requireFeature(ctx, feature);
}

function flagsError(keys: readonly string[]): string | null {
  if (keys.length > FLAGS_MAX) return `flags can have at most ${FLAGS_MAX} keys`;
  const invalid = keys.find((key) => !KEY_PATTERN.test(key));
  return invalid === undefined ? null : `The flag ${JSON.stringify(invalid)} ${KEY_RULE}`;
}

/** The settings that are set, for the audit log. Overrides are left out, because they name people. */
export function pricingDetails({
  included,
  caps,
  jobsPerMinute,
  models,
  flags,
  maxRunningJobs,
  lowBalance,
}: ObjectType<typeof pricingArgs>): Record<string, string | number> {
  return {
    ...(included && { included: JSON.stringify(included) }),
    ...(caps && { caps: JSON.stringify(caps.map(({ overrides: _overrides, ...cap }) => cap)) }),
    ...(typeof jobsPerMinute === "number" && { jobsPerMinute }),
    ...(models && { models: JSON.stringify(models) }),
    ...(flags && { flags: JSON.stringify(flags) }),
    ...(typeof maxRunningJobs === "number" && { maxRunningJobs }),
    ...(lowBalance && { lowBalance: JSON.stringify(lowBalance) }),
  };
}
