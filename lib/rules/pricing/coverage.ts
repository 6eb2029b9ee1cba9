import { getOwnProperty } from "../../shared/own-value.ts";
import { isZeroPrice, type PriceRule } from "../billing/prices.ts";
import { planLimitOf } from "./plan-limit.ts";

/* Whether a plan's usage of a feature is free, billed or stopped. The gate, edits, offers and screens all ask here. */

type Units = Readonly<Record<string, number>> | null;
type Limits = Readonly<Record<string, number | null>>;

export interface Covered {
  readonly limits: Limits;
  readonly included?: Units;
  readonly includedPerSeat?: Units;
  readonly includedPerDay?: Units;
  readonly rollover?: Units;
  readonly maxOverage?: Units;
  readonly prices?: Readonly<Record<string, PriceRule>> | null;
  readonly keptFree?: Limits;
}

const CYCLE_DAYS_MAX = 31;

/** How a customer uses a cycle: on how many days, and whether it has saved all that can roll over. */
export interface UsagePattern {
  readonly days: number;
  readonly hasSaved: boolean;
}

const EVERY_DAY: UsagePattern = { days: CYCLE_DAYS_MAX, hasSaved: false };

/** Returns the patterns in which plans must be compared. 33 units a day are more than 1,000 a cycle in only some. */
export function usagePatternsOf(plans: readonly Covered[], feature: string): UsagePattern[] {
  const has = (field: "includedPerDay" | "rollover"): boolean =>
    plans.some((plan) => getOwnProperty(plan[field], feature));
  const patterns = Array.from({ length: has("includedPerDay") ? CYCLE_DAYS_MAX : 1 }, (_, index) => ({
    days: CYCLE_DAYS_MAX - index,
    hasSaved: false,
  }));
  return has("rollover") ? patterns.flatMap((each) => [each, { ...each, hasSaved: true }]) : patterns;
}

export const hasPrice = ({ prices }: Covered, feature: string): boolean =>
  getOwnProperty(prices, feature) !== undefined;

export const isBilled = ({ prices }: Pick<Covered, "prices">, feature: string): boolean =>
  !isZeroPrice(getOwnProperty(prices, feature) ?? "0");

/** The most included units that a cycle can give. */
export function includedUnitsOf(
  plan: Covered,
  feature: string,
  seats: number,
  { days, hasSaved }: UsagePattern = EVERY_DAY,
): number {
  const unitsIn = (units: Units | undefined): number => getOwnProperty(units, feature) ?? 0;
  const cycles = 1 + (hasSaved ? unitsIn(plan.rollover) : 0);
  return (
    (unitsIn(plan.included) + unitsIn(plan.includedPerSeat) * seats) * cycles +
    unitsIn(plan.includedPerDay) * days
  );
}

export const hasIncluded = (plan: Covered, feature: string): boolean => includedUnitsOf(plan, feature, 1) > 0;

/** Whether included units are all that a plan says about a feature: it has neither a limit nor a price. */
export const hasOnlyIncluded = (plan: Covered, feature: string): boolean =>
  planLimitOf(plan, feature) === null && !hasPrice(plan, feature) && hasIncluded(plan, feature);

/**
 * Returns a plan's `keptFree`. A plan from 0.10.0 or earlier has none stored: a feature with only included units was
 * unlimited (null), unless the save had added a `maxOverage` of 0.
 */
export function keptFreeOf(plan: Covered): Record<string, number | null> {
  if (plan.keptFree !== undefined) return plan.keptFree;
  const kept: Record<string, number | null> = {};
  for (const feature of Object.keys(plan.limits)) {
    const units = getOwnProperty(plan.maxOverage, feature) ?? null;
    if (!units && hasOnlyIncluded(plan, feature)) kept[feature] = units;
  }
  return kept;
}

/** Returns a plan's `maxOverage`. Usage that has neither a price nor a limit stops at the included units. */
export function planMaxOverageOf(plan: Covered | null, feature: string): number | undefined {
  const listed = getOwnProperty(plan?.maxOverage, feature);
  if (listed !== undefined || plan?.keptFree === undefined) return listed;
  return hasOnlyIncluded(plan, feature) && getOwnProperty(plan.keptFree, feature) !== null ? 0 : undefined;
}

/** What happens to usage beyond the included units. */
export function overageOf(plan: Covered, feature: string): "free" | "billed" | "stopped" {
  if (planLimitOf(plan, feature) === 0 || planMaxOverageOf(plan, feature) === 0) return "stopped";
  return isBilled(plan, feature) ? "billed" : "free";
}

/** The units that a cycle gives without billing them. Infinity is unlimited. */
export function freeUnitsOf(
  plan: Covered,
  feature: string,
  seats: number,
  pattern: UsagePattern = EVERY_DAY,
): number {
  const overageUnits =
    overageOf(plan, feature) === "free" ? (planMaxOverageOf(plan, feature) ?? Infinity) : 0;
  const limit = planLimitOf(plan, feature) ?? Infinity;
  const units = includedUnitsOf(plan, feature, seats, { ...pattern, hasSaved: false });
  // Rolled units raise the limit.
  const rolledUnits = limit === 0 ? 0 : includedUnitsOf(plan, feature, seats, pattern) - units;
  return Math.min(limit, units + overageUnits) + rolledUnits;
}

/** The features that a plan names in its limits, units or prices. */
export function featuresOf({ limits, included, includedPerSeat, includedPerDay, prices }: Covered): string[] {
  return Object.keys({ ...limits, ...included, ...includedPerSeat, ...includedPerDay, ...prices });
}
