import { type Infer, v } from "convex/values";
import type { CapView } from "../gate/types.ts";
import { capViewValidator } from "../gate/validators.ts";

/** Determines how close a customer is to being refused. Holds are ignored, because they change within seconds. */

/** A customer that has used this fraction of a limit or cap is `near_limit`, and of its included units `near_included`. */
const NEAR_SHARE = 0.8;

/** Most urgent first. */
export const STATUSES = [
  "stopped",
  "overdue",
  "paused",
  "over_limit",
  "at_limit",
  "near_limit",
  "near_included",
  "no_plan",
  "active",
  "deleted",
  "merged",
] as const;
export type CustomerStatus = (typeof STATUSES)[number];
export const statusValidator = v.union(...STATUSES.map((status) => v.literal(status)));

/** The customer statuses that each filter of the customer list matches. */
export const STATUS_GROUPS = {
  all: [
    "stopped",
    "overdue",
    "paused",
    "over_limit",
    "at_limit",
    "near_limit",
    "near_included",
    "no_plan",
    "active",
  ],
  blocked: ["stopped", "paused", "over_limit", "at_limit"],
  near: ["near_limit"],
  running_out: ["near_limit", "near_included"],
  overdue: ["stopped", "overdue"],
  stopped: ["stopped"],
  no_plan: ["no_plan"],
  deleted: ["deleted"],
} as const satisfies Record<string, readonly CustomerStatus[]>;
export type StatusGroup = keyof typeof STATUS_GROUPS;

/**
 * Usage measured against one limit or cap. `prepaid`: grants are the only allowance. `unknown`: the provider's limit
 * has not been read.
 */
export const limitUsageValidator = v.object({
  feature: v.string(),
  kind: v.union(v.literal("limit"), v.literal("prepaid"), v.literal("cap"), v.literal("unknown")),
  usedUnits: v.number(),
  /** Includes prepaid units. Null if the limit is unlimited or unknown. */
  limitUnits: v.union(v.number(), v.null()),
  cap: v.optional(capViewValidator),
  /**
   * Usage beyond the plan's limit while prepaid units remain. `limitUnits` includes these units, so that
   * `limitUnits - usedUnits` is what remains.
   */
  overdrawnUnits: v.optional(v.number()),
  /** Units are left, but too few for the customer's requests. */
  isExhausted: v.optional(v.literal(true)),
  /** Set if no limit is near, and the included units end first. `prepaidUnits` are left to be used after them. */
  included: v.optional(v.object({ units: v.number(), usedUnits: v.number(), prepaidUnits: v.number() })),
});
export type LimitUsage = Infer<typeof limitUsageValidator>;

export interface FeatureBalance {
  readonly feature: string;
  readonly limitUnits: number | null | "unknown";
  /** Usage that counts toward the limit. It excludes prepaid usage. */
  readonly usedUnits: number;
  readonly prepaidUsedUnits: number;
  readonly prepaidLeftUnits: number;
  readonly hadGrants: boolean;
  readonly caps: readonly (CapView & Pick<LimitUsage, "isExhausted">)[];
  readonly isExhausted?: true;
  readonly included?: { readonly units: number; readonly usedUnits: number } | null;
}

/**
 * Returns the limit or cap that is closest to refusing a request. If none is near, included units compete with them.
 * Null if the customer has no allowance and no usage.
 */
export function mostUsedLimit(balances: readonly FeatureBalance[]): LimitUsage | null {
  const [nearest] = balances
    .flatMap(limitUsagesOf)
    .toSorted(
      (a, b) =>
        Number(isSpent(b)) - Number(isSpent(a)) ||
        byUse(a, b) ||
        Number(a.limitUnits === null) - Number(b.limitUnits === null),
    );
  if (nearest !== undefined) {
    const included = limitStatusOf(nearest) === "active" ? balances.flatMap(includedUsageOf) : [];
    return [...included, nearest].toSorted(byUse)[0] ?? nearest;
  }
  const spent = balances.find(({ hadGrants }) => hadGrants);
  return spent === undefined
    ? null
    : { feature: spent.feature, kind: "prepaid", usedUnits: 0, limitUnits: 0 };
}

/** An exhausted limit ranks above any cap, because the limit still blocks requests after the cap's window ends. */
const isSpent = (gauge: LimitUsage): boolean => gauge.kind !== "cap" && usedShareOf(gauge) >= 1;

const byUse = (a: LimitUsage, b: LimitUsage): number =>
  usedShareOf(b) - usedShareOf(a) || b.usedUnits - a.usedUnits;

/** Included units that end with the limit add nothing to it. */
function includedUsageOf(balance: FeatureBalance): LimitUsage[] {
  const { limitUnits, prepaidLeftUnits: prepaidUnits } = balance;
  const { units = 0, usedUnits = 0 } = balance.included ?? {};
  if (units === 0 || (typeof limitUnits === "number" && limitUnits <= units)) return [];
  return limitUsagesOf({ ...balance, caps: [] }).map((gauge) => ({
    ...gauge,
    included: { units, usedUnits, prepaidUnits },
  }));
}

function limitUsagesOf(balance: FeatureBalance): LimitUsage[] {
  const { feature, limitUnits: planUnits, prepaidUsedUnits, prepaidLeftUnits } = balance;
  const usedUnits = balance.usedUnits + prepaidUsedUnits;
  const caps = balance.caps
    .filter((cap) => cap.counts === "all" || prepaidLeftUnits === 0 || cap.isExhausted)
    // An unused per-member cap of 0 blocks no member. It only requires requests to name their member.
    .filter((cap) => cap.by === undefined || cap.usedUnits > 0)
    .map(({ isExhausted, ...cap }): LimitUsage => ({
      feature,
      kind: "cap",
      usedUnits: cap.usedUnits,
      limitUnits: cap.units,
      cap,
      ...(isExhausted && { isExhausted }),
    }));
  if (planUnits === null || planUnits === "unknown")
    return [{ feature, kind: planUnits ?? "limit", usedUnits, limitUnits: null }, ...caps];

  // Usage beyond the limit does not reduce the remaining prepaid units.
  const coveredUnits = prepaidLeftUnits > 0 ? Math.max(planUnits, balance.usedUnits) : planUnits;
  const limitUnits = coveredUnits + prepaidUsedUnits + prepaidLeftUnits;
  if (limitUnits === 0 && usedUnits === 0) return [];
  const kind = planUnits === 0 && limitUnits > 0 ? "prepaid" : "limit";
  const overdrawn = coveredUnits > planUnits && { overdrawnUnits: coveredUnits - planUnits };
  return [
    { feature, kind, usedUnits, limitUnits, ...overdrawn, ...(balance.isExhausted && { isExhausted: true }) },
    ...caps,
  ];
}

/** The plan's limit plus prepaid units, without `overdrawnUnits`. */
export function allowanceOf({ limitUnits, overdrawnUnits = 0 }: LimitUsage): number | null {
  return limitUnits === null ? null : limitUnits - overdrawnUnits;
}

/**
 * The fraction of the limit that is used: 1 at the limit, and more than 1 beyond it. Included units that are spent count
 * as 0, because they refuse nothing and cannot run out any more.
 */
export function usedShareOf(gauge: LimitUsage | null): number {
  if (gauge?.included) {
    const { units, usedUnits, prepaidUnits } = gauge.included;
    const leftUnits = Math.max(0, units - usedUnits) + prepaidUnits;
    return leftUnits > 0 ? gauge.usedUnits / (gauge.usedUnits + leftUnits) : 0;
  }
  if (gauge === null || gauge.limitUnits === null) return 0;
  if (gauge.isExhausted) return 1;
  return gauge.limitUnits === 0 ? 1 + gauge.usedUnits : gauge.usedUnits / gauge.limitUnits;
}

export function limitStatusOf(gauge: LimitUsage | null): CustomerStatus {
  if (gauge === null) return "no_plan";
  const share = usedShareOf(gauge);
  if (share >= 1) return share > 1 ? "over_limit" : "at_limit";
  if (share < NEAR_SHARE) return "active";
  return gauge.included ? "near_included" : "near_limit";
}
