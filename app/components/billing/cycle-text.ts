import type { Cycle } from "../../../lib/rules/billing/cycle.ts";
import { monthName, monthOf } from "../../../lib/rules/dashboard/months.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { dayName } from "../../../lib/shared/instant.ts";

/**
 * Formats a cycle's first and last day, such as "Jan 1 – 31, 2027". The dates are in UTC, like the month in the cycle's
 * name. A cycle within one day also has its times, because that day can have several cycles.
 */
export function cycleDates({ startMs, endMs }: Omit<Cycle, "name">): string {
  const lastMs = Math.max(startMs, endMs - 1);
  const timeStyle = endMs - startMs < MINUTE_MS ? "medium" : "short";
  const format = new Intl.DateTimeFormat(undefined, {
    dateStyle: "medium",
    timeZone: "UTC",
    ...(dayName(startMs) === dayName(lastMs) && { timeStyle }),
  });
  return format.formatRange(startMs, lastMs);
}

const ORDINALS: Readonly<Record<string, string>> = { 2: "2nd", 3: "3rd" };

/**
 * Formats a billing cycle's name, such as "Jan 2027". If the billing cycle was restarted in that month, the second
 * cycle is "Jan 2027 (2nd)".
 */
export function cycleMonth(name: string): string {
  const month = monthName(monthOf(name), "short");
  const [, number] = name.split(".");
  return number === undefined ? month : `${month} (${ORDINALS[number] ?? `${number}th`})`;
}
