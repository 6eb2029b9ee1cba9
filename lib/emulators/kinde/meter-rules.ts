/** How a write changes a meter: `absolute` sets the total, and `delta` adds to it. */
import { UNITS_MAX } from "../../shared/units.ts";
import { periodAt, type Schedule } from "./periods.ts";

export type MeterType = "absolute" | "delta";

export interface MeterWrite {
  readonly valueUnits: number;
  readonly type: MeterType;
  /** When the usage occurred. Defaults to the time of the write if the request has no timestamp. */
  readonly usedAtMs: number;
}

export type CycleAssignment =
  | {
      kind: "placed";
      cycleStartMs: number;
      /** The cycle's total after the write. Null for a write into a closed cycle, which changes no total. */
      totalAfterUnits: number | null;
    }
  | { kind: "refused"; code: string; message: string };

/**
 * Assigns a write to a cycle and computes the new total. Only the current
 * cycle's total can change. That total starts at 0, an absolute write sets it, and a delta adds to it.
 */
export function assignWriteToCycle(
  write: MeterWrite,
  at: Schedule & { readonly nowMs: number; readonly liveTotalUnits: number },
): CycleAssignment {
  const current = periodAt(at, at.nowMs);
  if (write.usedAtMs >= current.endMs) {
    return {
      kind: "refused",
      code: "METER_USAGE_TIMESTAMP_IN_FUTURE",
      message: "meter_usage_timestamp is after the current cycle",
    };
  }
  if (write.usedAtMs < current.startMs) {
    const { startMs } = periodAt(at, write.usedAtMs);
    return { kind: "placed", cycleStartMs: startMs, totalAfterUnits: null };
  }
  const total = write.type === "absolute" ? write.valueUnits : at.liveTotalUnits + write.valueUnits;
  if (total < 0 || total > UNITS_MAX) {
    return {
      kind: "refused",
      code: "METER_VALUE_INVALID",
      message: `the total would be outside 0 to ${UNITS_MAX}`,
    };
  }
  return { kind: "placed", cycleStartMs: current.startMs, totalAfterUnits: total };
}

export type ParsedValue = { ok: true; units: number } | { ok: false; message: string };

/** Parses `meter_value`, an integer that Kinde accepts as a string or as a number. A total must be greater than zero. */
export function parseMeterValue(value: unknown, type: MeterType): ParsedValue {
  const text = typeof value === "number" ? String(value) : value;
  if (typeof text !== "string" || !/^-?\d{1,16}$/.test(text) || !Number.isSafeInteger(Number(text))) {
    return { ok: false, message: "meter_value must be a whole number" };
  }
  const units = Number(text);
  if (type === "absolute" && units <= 0)
    return { ok: false, message: "meter_value must be greater than zero" };
  return { ok: true, units };
}
