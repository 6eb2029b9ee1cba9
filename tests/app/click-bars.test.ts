import { afterEach, expect, test, vi } from "vitest";
import { CLICK_CLASSES } from "../../app/components/links/click-classes.ts";
import {
  queryRanges,
  barIndexOf,
  cycleBarStartTimes,
  cycleQueryRanges,
  barStartTimes,
  latestBarBoundaryMs,
  CHART_TIME_RANGES,
} from "../../app/app/links/[linkId]/click-bars.ts";
import { HOUR_MS } from "../../lib/shared/durations.ts";

afterEach(() => vi.unstubAllEnvs());

const [DAY, WEEK, MONTH] = CHART_TIME_RANGES;

test("the 24-hour chart covers the current hour and the 23 before it", () => {
  const startsMs = barStartTimes(DAY, Date.parse("2026-10-11T10:00Z"));
  expect(startsMs).toHaveLength(24);
  expect(startsMs[0]).toBe(Date.parse("2026-10-10T11:00Z"));
  expect(startsMs[23]).toBe(Date.parse("2026-10-11T10:00Z"));
});

test.each(["UTC", "Europe/Berlin", "America/Los_Angeles", "Asia/Kolkata"])(
  "in %s, each bar of the 7-day chart starts at midnight, and the last bar is today",
  (zone) => {
    vi.stubEnv("TZ", zone);
    const startsMs = barStartTimes(WEEK, Date.parse("2026-10-11T10:00Z"));
    expect(startsMs.map((ms) => new Date(ms).getDate())).toEqual([5, 6, 7, 8, 9, 10, 11]);
    expect(startsMs.map((ms) => new Date(ms).getHours())).toEqual([0, 0, 0, 0, 0, 0, 0]);
  },
);

test.each([
  ["2026-10-10T18:20Z", "ten minutes before midnight", 10],
  ["2026-10-10T18:40Z", "ten minutes after it, in the same hour of UTC", 11],
])("in Kolkata at %s (%s), the last day of the chart is the %ith", (now, _name, today) => {
  vi.stubEnv("TZ", "Asia/Kolkata");
  const turnMs = latestBarBoundaryMs(Date.parse(now));
  expect(new Date(barStartTimes(WEEK, turnMs).at(-1)!).getDate()).toBe(today);
  expect(barStartTimes(DAY, turnMs).at(-1)).toBe(Date.parse("2026-10-10T18:00Z"));
});

test.each([
  ["2026-03-31T10:00Z", "2026-03-29", 23],
  ["2026-10-27T10:00Z", "2026-10-25", 25],
])(
  "in the chart at %s, the bar for the daylight saving change on %s covers %i hours",
  (now, changed, hours) => {
    vi.stubEnv("TZ", "Europe/Berlin");
    const startsMs = barStartTimes(WEEK, Date.parse(now));
    const bar = startsMs.indexOf(new Date(`${changed}T00:00`).getTime());
    expect(startsMs[bar + 1]! - startsMs[bar]!).toBe(hours * HOUR_MS);
    expect(barIndexOf(startsMs, startsMs[bar + 1]! - HOUR_MS)).toBe(bar);
    expect(barIndexOf(startsMs, startsMs[bar + 1]!)).toBe(bar + 1);
  },
);

test("a time before the first bar belongs to no bar", () => {
  const startsMs = barStartTimes(WEEK, Date.parse("2026-10-11T10:00Z"));
  expect(barIndexOf(startsMs, startsMs[0]! - 1)).toBe(-1);
  expect(barIndexOf(startsMs, startsMs[0]!)).toBe(0);
});

test.each(CHART_TIME_RANGES)(
  "the chart of $name queries the current hour separately from past hours",
  (span) => {
    const hourMs = Date.parse("2026-10-11T10:00Z");
    const startsMs = barStartTimes(span, hourMs);
    expect(queryRanges(startsMs, hourMs)).toEqual({
      past: { fromMs: startsMs[0], untilMs: hourMs },
      running: { fromMs: hourMs, untilMs: hourMs + HOUR_MS },
    });
  },
);

test("in the first hour of a day, the query still covers all 7 days", () => {
  vi.stubEnv("TZ", "UTC");
  const hourMs = Date.parse("2026-10-11T00:00Z");
  const { past } = queryRanges(barStartTimes(WEEK, hourMs), hourMs);
  expect(past).toEqual({ fromMs: Date.parse("2026-10-05T00:00Z"), untilMs: hourMs });
});

test("the 30-day chart stays within the 31 days that one query allows", () => {
  vi.stubEnv("TZ", "Europe/Berlin");
  const hourMs = Date.parse("2026-11-05T22:00Z");
  const { past } = queryRanges(barStartTimes(MONTH, hourMs), hourMs);
  expect(past.untilMs - past.fromMs).toBeLessThanOrEqual(31 * 24 * HOUR_MS);
});

test("every class of clicks has its own colour in the chart", () => {
  const colors = Object.values(CLICK_CLASSES).map(({ color }) => color);
  expect([...new Set(colors)]).toEqual(colors);
});

test.each([
  ["in its first hour", "2026-10-10T12:10Z", "2026-10-10T11:00Z", "2026-10-10T13:00Z"],
  ["after its end", "2027-01-01T00:00Z", "2026-10-10T12:00Z", "2026-11-10T13:00Z"],
])("a cycle's chart %s has 32 UTC days, and ranges that the query accepts", (_title, now, from, until) => {
  const cycle = { startMs: Date.parse("2026-10-10T12:07Z"), endMs: Date.parse("2026-11-10T12:07Z") };
  const { past, running } = cycleQueryRanges(cycle, Date.parse(now));
  expect([past.fromMs, past.untilMs, running.untilMs]).toEqual([
    Date.parse(from),
    running.fromMs,
    Date.parse(until),
  ]);
  expect(past.untilMs - past.fromMs).toBeLessThanOrEqual(31 * 24 * HOUR_MS);
  expect(cycleBarStartTimes(cycle)).toHaveLength(32);
});
