import { HOUR_MS, MINUTE_MS } from "../shared/durations.ts";

/**
 * A date, optionally followed by a time with seconds, an optional fraction, and Z or an offset whose minutes are
 * optional.
 */
const INSTANT =
  /^(\d{4})-(\d\d)-(\d\d)(?:[T ](\d\d):(\d\d):(\d\d)(?:\.(\d{1,18}))?(?:[Zz]|([+-])(\d\d)(?::?(\d\d))?))?$/;

/** The largest UTC offset in use is +14 hours. Anything above this limit is invalid. */
const OFFSET_HOURS_MAX = 15;

/**
 * Parses a Kinde timestamp to milliseconds, or returns null if it is invalid. `Date.parse` rejects the two-digit
 * offsets in Kinde's own examples (`2024-11-18T13:32:03+11`). Fractions are truncated to milliseconds. A date alone
 * means midnight UTC, because Kinde documents no other zone for billing days. A time without an offset is rejected,
 * because a guess could be eleven hours off.
 */
export function parseInstantMs(text: string): number | null {
  const match = INSTANT.exec(text);
  if (match === null) return null;
  const [, year, month, day, hour = "0", minute = "0", second = "0", fraction = ""] = match;
  const dayMs = dayStartMs(Number(year), Number(month), Number(day));
  if (dayMs === null || Number(hour) > 23 || Number(minute) > 59 || Number(second) > 59) return null;
  const offsetMs = parseOffsetMs(match[8], match[9], match[10]);
  if (offsetMs === null) return null;
  const timeMs = Number(hour) * HOUR_MS + Number(minute) * MINUTE_MS + Number(second) * 1_000;
  return dayMs + timeMs + Number(fraction.slice(0, 3).padEnd(3, "0")) - offsetMs;
}

/** Midnight UTC of a date, or null if the date does not exist. */
function dayStartMs(year: number, month: number, day: number): number | null {
  const date = new Date(0);
  // Date.UTC would read the years 0 to 99 as 1900 to 1999.
  date.setUTCFullYear(year, month - 1, day);
  return date.getUTCMonth() === month - 1 && date.getUTCDate() === day ? date.getTime() : null;
}

function parseOffsetMs(sign: string | undefined, hours = "0", minutes = "0"): number | null {
  if (Number(hours) > OFFSET_HOURS_MAX || Number(minutes) > 59) return null;
  const sizeMs = Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS;
  return sign === "-" ? -sizeMs : sizeMs;
}

/** The UTC date of a time, such as `2026-03-01`. */
export const dayName = (atMs: number): string => new Date(atMs).toISOString().slice(0, 10);
