import { type DailyUsage, dailyUsageAndLimit } from "../../../lib/rules/dashboard/daily-usage.ts";
import type { CapView } from "../../../lib/rules/gate/types.ts";

type Amounts = Readonly<Record<"units" | "usedUnits" | "heldUnits", number>>;

/** A feature's usage as the gate returns it. `usedUnits`, `heldUnits` and `limit` leave out grants. */
export interface FeatureUsage {
  readonly cycle: { readonly endMs: number };
  readonly included: {
    readonly units: number;
    readonly usedUnits: number;
    readonly rolledUnits?: number;
    readonly today?: { readonly units: number; readonly usedUnits: number; readonly resetsAtMs: number };
  } | null;
  readonly grants: readonly (Amounts & { readonly expiresAtMs: number | null })[];
  readonly caps: readonly (CapView & { readonly resetsAtMs: number | null; readonly isExhausted?: true })[];
  readonly usedUnits: number;
  readonly heldUnits: number;
  readonly freeUnits: number | null;
  readonly prepaidUnits: number;
  readonly prepaidUsedUnits: number;
  readonly setAsideUnits?: number;
  readonly overdraftUnits?: number;
  readonly limit: { readonly limitUnits: number | null } | null;
}

export type UsageTotals = Pick<FeatureUsage, "usedUnits" | "heldUnits" | "limit"> & {
  /** The used and held units that exceed the plan's limit. This excess is not deducted from the grants. */
  readonly overdrawnUnits?: number;
};

function grantHeldUnits({ grants }: FeatureUsage): number {
  return grants.reduce((sum, grant) => sum + grant.heldUnits, 0);
}

/** The units that grants add to this cycle's limit, including those already used or held. */
function prepaidTotalOf(usage: FeatureUsage): number {
  return usage.prepaidUsedUnits + grantHeldUnits(usage) + usage.prepaidUnits;
}

/** Returns the cycle's used units, held units and limit, each including the grants. */
export function usageTotalsWithGrants(usage: FeatureUsage): UsageTotals {
  const { limit, prepaidUsedUnits } = usage;
  const usedUnits = usage.usedUnits + prepaidUsedUnits;
  const heldUnits = usage.heldUnits + grantHeldUnits(usage);
  const grantUnits = prepaidTotalOf(usage);
  if (grantUnits === 0 || limit === null || limit.limitUnits === null) return { usedUnits, heldUnits, limit };
  const overdrawnUnits = Math.max(0, usage.usedUnits + usage.heldUnits - limit.limitUnits);
  return { usedUnits, heldUnits, limit: { limitUnits: limit.limitUnits + grantUnits }, overdrawnUnits };
}

/**
 * Returns `usage` with today's used units and limit in place of the cycle's. This applies only if the plan's daily
 * included units are the only limit, and otherwise the result is null. The result is also null if there are prepaid
 * units, because they are counted per cycle.
 */
export function usageOfToday<Usage extends FeatureUsage & DailyUsage>(usage: Usage): Usage | null {
  const { limit } = usage;
  if (limit === null || limit.limitUnits === null || prepaidTotalOf(usage) > 0) return null;
  const today = dailyUsageAndLimit(limit.limitUnits, usage);
  return today && { ...usage, usedUnits: today.usedUnits, limit: { ...limit, limitUnits: today.limitUnits } };
}

/**
 * Returns the next time that the usage figures change without any new usage. That happens at the end of the cycle, at
 * the reset of a daily allowance or a cap window, and at the expiry of a grant.
 */
export function nextChangeMs({ cycle, included, grants, caps }: FeatureUsage): number {
  const ends = [...grants.map((grant) => grant.expiresAtMs), ...caps.map((cap) => cap.resetsAtMs)];
  return Math.min(
    cycle.endMs,
    included?.today?.resetsAtMs ?? Infinity,
    ...ends.filter((endMs) => endMs !== null),
  );
}
