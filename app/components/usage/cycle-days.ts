import { DAY_MS } from "../../../lib/shared/durations.ts";

/** The days of a cycle in the browser's time zone. */
export interface CycleDays {
  /** The start of the first day, which is the midnight before the cycle starts. */
  readonly startMs: number;
  /** Each day's formatted date. */
  readonly labels: readonly string[];
  /**
   * The first day that does not start at midnight because of a daylight saving change, and the time at which it starts.
   * Null if all days start at midnight.
   */
  readonly shifted: { readonly label: string; readonly time: string } | null;
}

/**
 * Splits a cycle into days, for summing usage in 24-hour buckets. A cycle starts at the time of day of the sign-up, but
 * the buckets start at the preceding local midnight, so that they match calendar days. After a daylight saving change,
 * the buckets are one hour off.
 */
export function cycleDays({ startMs, endMs }: { startMs: number; endMs: number }): CycleDays {
  const firstMs = new Date(startMs).setHours(0, 0, 0, 0);
  const count = Math.ceil((endMs - firstMs) / DAY_MS);
  const date = new Intl.DateTimeFormat(undefined, { day: "numeric", month: "short" });
  const time = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit" });
  const starts = Array.from({ length: count }, (_, day) => firstMs + day * DAY_MS);
  // Format each day's noon, so that a one-hour shift does not change the date.
  const labels = starts.map((ms) => date.format(ms + DAY_MS / 2));
  const firstTime = time.format(firstMs);
  const at = starts.findIndex((ms) => time.format(ms) !== firstTime);
  const shifted = at === -1 ? null : { label: labels[at]!, time: time.format(starts[at]) };
  return { startMs: firstMs, labels, shifted };
}
