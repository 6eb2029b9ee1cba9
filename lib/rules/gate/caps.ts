import type { Cycle } from "../billing/cycle.ts";
import { KEY_PATTERN, KEY_RULE } from "../billing/features.ts";
import { DAY_MS, HOUR_MS } from "../../shared/durations.ts";
import { checkUnits } from "../../shared/units.ts";
import { METADATA_VALUE_LENGTH_MAX } from "../usage/metadata.ts";
import type { Cap } from "./types.ts";

/** The maximum number of caps per feature. It is limited because an admission reads and writes one row per cap. */
export const CAPS_PER_FEATURE_MAX = 4;
/**
 * The maximum number of overrides in a list of caps. It is limited because caps are stored on the plan or account,
 * which every request reads.
 */
export const CAP_OVERRIDES_MAX = 200;
/** The longest cap window in hours, which is 31 days. */
export const CAP_HOURS_MAX = 744;
export const CAP_PERIOD_RULE = `must be "day", "week", "cycle", or hours from "1h" to "${CAP_HOURS_MAX}h"`;

const WEEK_MS = 7 * DAY_MS;
/** 1970-01-05, a Monday. */
const FIRST_MONDAY_MS = 4 * DAY_MS;

/** The length of a window that opens at its first use, or null for a calendar window. */
export function capWindowHoursOf(per: string): number | null {
  return /^[1-9]\d{0,2}h$/.test(per) ? Number.parseInt(per) : null;
}

/** The window that a request at `nowMs` opens if none is open. Days and weeks are in UTC, and weeks start on Monday. */
export function windowAt(per: string, nowMs: number, cycle: Cycle): { startMs: number; endMs: number } {
  const hours = capWindowHoursOf(per);
  if (hours !== null) return { startMs: nowMs, endMs: nowMs + hours * HOUR_MS };
  if (per === "cycle") return { startMs: cycle.startMs, endMs: cycle.endMs };
  const [originMs, lengthMs] = per === "week" ? [FIRST_MONDAY_MS, WEEK_MS] : [0, DAY_MS];
  const startMs = nowMs - ((nowMs - originMs) % lengthMs);
  return { startMs, endMs: startMs + lengthMs };
}

/**
 * Returns the stored name that identifies a cap's windows. A cap keeps its usage while its key, period and metadata key
 * stay the same.
 */
export function capIdentity({ key, per, by }: Cap): string {
  return `${key} ${per} ${by ?? ""}`;
}

/** Returns the metadata key that splits the cap with this identity, or undefined if the cap has one window for all. */
export function capMetadataKeyOf(identity: string): string | undefined {
  return identity.split(" ")[2] || undefined;
}

/** The metadata value that a request counts under. Requests without the key share the value null. */
export function capMetadataValue(
  { by }: Pick<Cap, "by">,
  metadata: Readonly<Record<string, string>> = {},
): string | null {
  return by !== undefined && Object.hasOwn(metadata, by) ? (metadata[by] ?? null) : null;
}

export function capUnits(cap: Cap, value: string | null): number {
  return cap.overrides?.find((override) => override.value === value)?.units ?? cap.units;
}

/** The caps of one feature. A customer's cap replaces the plan's cap with the same key. */
export function effectiveCaps(feature: string, ofPlan: readonly Cap[] = [], own: readonly Cap[] = []): Cap[] {
  const caps = [...ofPlan, ...own].filter((cap) => cap.feature === feature);
  return caps.filter((cap, index) => index === caps.findLastIndex(({ key }) => key === cap.key));
}

/** Why a list of caps is invalid, or null. The caller checks that the features exist. */
export function capsError(caps: readonly Cap[]): string | null {
  for (const [index, cap] of caps.entries()) {
    const siblings = caps.filter(({ feature }) => feature === cap.feature);
    if (siblings.length > CAPS_PER_FEATURE_MAX)
      return `The feature ${cap.feature} can have at most ${CAPS_PER_FEATURE_MAX} caps`;
    if (siblings.filter(({ key }) => key === cap.key).length > 1)
      return `Two caps of the feature ${cap.feature} have the key ${cap.key}`;
    const error = capError(cap);
    if (error !== null) return `caps.${index}.${error}`;
  }
  const overrides = caps.reduce((count, cap) => count + (cap.overrides?.length ?? 0), 0);
  return overrides > CAP_OVERRIDES_MAX
    ? `caps can have at most ${CAP_OVERRIDES_MAX} overrides in total`
    : null;
}

function capError({ key, units, per, by, overrides = [] }: Cap): string | null {
  if (!KEY_PATTERN.test(key)) return `key ${KEY_RULE}`;
  if (by !== undefined && !KEY_PATTERN.test(by)) return `by ${KEY_RULE}`;
  if (!["day", "week", "cycle"].includes(per) && (capWindowHoursOf(per) ?? Infinity) > CAP_HOURS_MAX)
    return `per ${CAP_PERIOD_RULE}`;
  if (by === undefined && overrides.length > 0)
    return "overrides requires by, the metadata key that they match";
  for (const override of overrides) {
    if (override.value.length > METADATA_VALUE_LENGTH_MAX)
      return `overrides has a name longer than ${METADATA_VALUE_LENGTH_MAX} characters`;
    const error = checkUnits(`overrides.${override.value}`, override.units);
    if (error !== null) return error.message;
  }
  return checkUnits("units", units)?.message ?? null;
}
