import type { Cycle } from "../../lib/rules/billing/cycle.ts";
import { monthName, monthOf } from "../../lib/rules/dashboard/months.ts";

/** A cycle's first and last day, such as "Jan 1 – 31, 2027". They are in UTC, like the month that it belongs to. */
export function cycleDates({ startMs, endMs }: Omit<Cycle, "name">): string {
  const days = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeZone: "UTC" });
  return days.formatRange(startMs, Math.max(startMs, endMs - 1));
}

const ORDINALS: Readonly<Record<string, string>> = { 2: "2nd", 3: "3rd" };

/** Where only a cycle's name is known: "Jan 2027", or "Jan 2027 (2nd)" after a restart in that month. */
export function cycleMonth(name: string): string {
  const month = monthName(monthOf(name), "short");
  const [, number] = name.split(".");
  return number === undefined ? month : `${month} (${ORDINALS[number] ?? `${number}th`})`;
}
