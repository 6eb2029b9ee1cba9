import { DAY_MS, HOUR_MS } from "../../../../lib/shared/durations.ts";

/** The time range of a click chart: a number of hours or local calendar days, including the current one. */
export interface ChartTimeRange {
  readonly name: string;
  readonly bars: number;
  readonly of: "hour" | "day";
}

export const CHART_TIME_RANGES = [
  { name: "24 hours", bars: 24, of: "hour" },
  { name: "7 days", bars: 7, of: "day" },
  { name: "30 days", bars: 30, of: "day" },
] as const satisfies readonly ChartTimeRange[];

/** Returns the shortest range that covers a link's life, or else the longest. */
export function defaultTimeRange(ageMs: number): ChartTimeRange {
  const [day, week, month] = CHART_TIME_RANGES;
  return ageMs < DAY_MS ? day : ageMs < week.bars * DAY_MS ? week : month;
}

/** Rounds down to the UTC hour, which is the unit in which clicks are counted. */
const hourOf = (ms: number) => Math.floor(ms / HOUR_MS) * HOUR_MS;

/**
 * Returns the most recent time at which a click chart could have gained a new bar. This is the later of local midnight
 * and the start of the current UTC hour. In time zones such as India's, midnight falls in the middle of a UTC hour.
 */
export function latestBarBoundaryMs(nowMs: number): number {
  return Math.max(hourOf(nowMs), new Date(nowMs).setHours(0, 0, 0, 0));
}

/** Returns each bar's start time. The last bar is the current hour or day. */
export function barStartTimes({ bars, of }: ChartTimeRange, nowMs: number): number[] {
  const hourMs = hourOf(nowMs);
  const today = new Date(nowMs);
  const [year, month, date] = [today.getFullYear(), today.getMonth(), today.getDate()];
  return Array.from({ length: bars }, (_, bar) => {
    const back = bars - 1 - bar;
    // Use calendar arithmetic for days, because a day can have 23 or 25 hours.
    return of === "hour" ? hourMs - back * HOUR_MS : new Date(year, month, date - back).getTime();
  });
}

/** Returns the start of each UTC day of a cycle, as on the statement. */
export function cycleBarStartTimes({ startMs, endMs }: { startMs: number; endMs: number }): number[] {
  const firstMs = Math.floor(startMs / DAY_MS) * DAY_MS;
  return Array.from({ length: Math.ceil((endMs - firstMs) / DAY_MS) }, (_, day) => firstMs + day * DAY_MS);
}

export interface QueryRange {
  readonly fromMs: number;
  readonly untilMs: number;
}

/**
 * Splits the chart's range into two queries: the past hours, and the current hour. A new click then reruns only the
 * small query for the current hour, instead of a query that covers weeks.
 */
export function queryRanges(
  startsMs: readonly number[],
  nowMs: number,
): { past: QueryRange; running: QueryRange } {
  const hourMs = hourOf(nowMs);
  return {
    past: { fromMs: startsMs[0] ?? hourMs, untilMs: hourMs },
    running: { fromMs: hourMs, untilMs: hourMs + HOUR_MS },
  };
}

/** Like `queryRanges`, for a cycle. A query's range cannot be empty, as it would be in a cycle's first hour. */
export function cycleQueryRanges(
  { startMs, endMs }: { startMs: number; endMs: number },
  nowMs: number,
): ReturnType<typeof queryRanges> {
  const lastMs = Math.min(nowMs, endMs - 1);
  return queryRanges([Math.min(hourOf(startMs), hourOf(lastMs) - HOUR_MS)], lastMs);
}

/** Returns the index of the chart bar that contains `hourMs`, or -1 if that time is before the first bar. */
export function barIndexOf(startsMs: readonly number[], hourMs: number): number {
  return startsMs.findLastIndex((startMs) => startMs <= hourMs);
}
