import { HOUR_MS } from "../../../../lib/shared/durations.ts";

/** How much time a chart of clicks shows: so many hours, or days of the reader's calendar, the running one among them. */
export interface Span {
  readonly name: string;
  readonly bars: number;
  readonly of: "hour" | "day";
}

export const SPANS = [
  { name: "24 hours", bars: 24, of: "hour" },
  { name: "7 days", bars: 7, of: "day" },
  { name: "30 days", bars: 30, of: "day" },
] as const satisfies readonly Span[];

/** Clicks are counted by the hour of UTC. */
const hourOf = (ms: number) => Math.floor(ms / HOUR_MS) * HOUR_MS;

/** When the bars last moved on: with the hour, and with the reader's day, which in India begins half-way through one. */
export function lastTurnMs(nowMs: number): number {
  return Math.max(hourOf(nowMs), new Date(nowMs).setHours(0, 0, 0, 0));
}

/** When each bar begins; the last one is running. */
export function barStarts({ bars, of }: Span, nowMs: number): number[] {
  const hourMs = hourOf(nowMs);
  const today = new Date(nowMs);
  const [year, month, date] = [today.getFullYear(), today.getMonth(), today.getDate()];
  return Array.from({ length: bars }, (_, bar) => {
    const back = bars - 1 - bar;
    // By the calendar, not by taking hours off: a day may have 23 or 25 of them.
    return of === "hour" ? hourMs - back * HOUR_MS : new Date(year, month, date - back).getTime();
  });
}

export interface Asked {
  readonly fromMs: number;
  readonly untilMs: number;
}

/**
 * The two questions that fill the bars. A click has the question it belongs to read again: with the running hour by
 * itself, that is one hour and not weeks of them.
 */
export function askedSpans(startsMs: readonly number[], nowMs: number): { over: Asked; running: Asked } {
  const hourMs = hourOf(nowMs);
  return {
    over: { fromMs: startsMs[0] ?? hourMs, untilMs: hourMs },
    running: { fromMs: hourMs, untilMs: hourMs + HOUR_MS },
  };
}

/** The bar that contains an instant, or -1 before the first. */
export function barOf(startsMs: readonly number[], hourMs: number): number {
  return startsMs.findLastIndex((startMs) => startMs <= hourMs);
}
