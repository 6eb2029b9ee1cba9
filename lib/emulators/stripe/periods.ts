import type { Interval, Period, Subscription } from "./objects.ts";

export const HOUR = 3600;
export const DAY = 24 * HOUR;
/** How long a pending update or an incomplete subscription waits for its payment. */
export const PAYMENT_WAIT = 23 * HOUR;

export const monthsOf = ({ interval, interval_count: count }: Interval): number =>
  count * (interval === "year" ? 12 : 1);

/** The same day and time, or that time on the last day of a shorter month. */
export function addMonths(time: number, months: number): number {
  const date = new Date(time * 1000);
  const [year, month] = [date.getUTCFullYear(), date.getUTCMonth() + months];
  const lastDay = new Date(Date.UTC(year, month + 1, 0)).getUTCDate();
  return date.setUTCFullYear(year, month, Math.min(date.getUTCDate(), lastDay)) / 1000;
}

/** The period that contains `time`. Before the anchor, as in a trial, it is the one that ends there. */
export function periodAt(anchor: number, interval: Interval, time: number): Period {
  const step = monthsOf(interval);
  let months = 0;
  while (addMonths(anchor, months) <= time) months += step;
  return { start: addMonths(anchor, months - step), end: addMonths(anchor, months) };
}

export function periodEnd({ items }: Subscription, which: "min" | "max"): number {
  return Math[which](...items.data.map((item) => item.current_period_end));
}
