import { afterEach, expect, test, vi } from "vitest";
import { CLICK_CLASSES } from "../../app/app/links/click-classes.ts";
import { askedSpans, barOf, barStarts, lastTurnMs, SPANS } from "../../app/app/links/[linkId]/click-bars.ts";
import { HOUR_MS } from "../../lib/shared/durations.ts";

afterEach(() => vi.unstubAllEnvs());

const [DAY, WEEK, MONTH] = SPANS;

test("24 hours are the running one and the 23 before it", () => {
  const startsMs = barStarts(DAY, Date.parse("2026-10-11T10:00Z"));
  expect(startsMs).toHaveLength(24);
  expect(startsMs[0]).toBe(Date.parse("2026-10-10T11:00Z"));
  expect(startsMs[23]).toBe(Date.parse("2026-10-11T10:00Z"));
});

test.each(["UTC", "Europe/Berlin", "America/Los_Angeles", "Asia/Kolkata"])(
  "in %s, the first of 7 days is as whole as the others, and the last one is today",
  (zone) => {
    vi.stubEnv("TZ", zone);
    const startsMs = barStarts(WEEK, Date.parse("2026-10-11T10:00Z"));
    expect(startsMs.map((ms) => new Date(ms).getDate())).toEqual([5, 6, 7, 8, 9, 10, 11]);
    expect(startsMs.map((ms) => new Date(ms).getHours())).toEqual([0, 0, 0, 0, 0, 0, 0]);
  },
);

test.each([
  ["2026-10-10T18:20Z", "ten minutes before midnight", 10],
  ["2026-10-10T18:40Z", "ten minutes after it, in the same hour of UTC", 11],
])("in Kolkata the last day of a chart at %s, %s, is the %ith", (now, _name, today) => {
  vi.stubEnv("TZ", "Asia/Kolkata");
  const turnMs = lastTurnMs(Date.parse(now));
  expect(new Date(barStarts(WEEK, turnMs).at(-1)!).getDate()).toBe(today);
  expect(barStarts(DAY, turnMs).at(-1)).toBe(Date.parse("2026-10-10T18:00Z"));
});

test.each([
  ["2026-03-31T10:00Z", "2026-03-29", 23],
  ["2026-10-27T10:00Z", "2026-10-25", 25],
])("up to %s, %s has its %i hours, and each of them is in its bar", (now, changed, hours) => {
  vi.stubEnv("TZ", "Europe/Berlin");
  const startsMs = barStarts(WEEK, Date.parse(now));
  const bar = startsMs.indexOf(new Date(`${changed}T00:00`).getTime());
  expect(startsMs[bar + 1]! - startsMs[bar]!).toBe(hours * HOUR_MS);
  expect(barOf(startsMs, startsMs[bar + 1]! - HOUR_MS)).toBe(bar);
  expect(barOf(startsMs, startsMs[bar + 1]!)).toBe(bar + 1);
});

test("what was before the first bar is in none", () => {
  const startsMs = barStarts(WEEK, Date.parse("2026-10-11T10:00Z"));
  expect(barOf(startsMs, startsMs[0]! - 1)).toBe(-1);
  expect(barOf(startsMs, startsMs[0]!)).toBe(0);
});

test.each(SPANS)("of $name, a click of the running hour is in the answer for that hour alone", (span) => {
  const hourMs = Date.parse("2026-10-11T10:00Z");
  const startsMs = barStarts(span, hourMs);
  expect(askedSpans(startsMs, hourMs)).toEqual({
    over: { fromMs: startsMs[0], untilMs: hourMs },
    running: { fromMs: hourMs, untilMs: hourMs + HOUR_MS },
  });
});

test("in the first hour of a day, all 7 days are asked for", () => {
  vi.stubEnv("TZ", "UTC");
  const hourMs = Date.parse("2026-10-11T00:00Z");
  const { over } = askedSpans(barStarts(WEEK, hourMs), hourMs);
  expect(over).toEqual({ fromMs: Date.parse("2026-10-05T00:00Z"), untilMs: hourMs });
});

test("30 days are no longer than one answer may be asked for", () => {
  vi.stubEnv("TZ", "Europe/Berlin");
  const hourMs = Date.parse("2026-11-05T22:00Z");
  const { over } = askedSpans(barStarts(MONTH, hourMs), hourMs);
  expect(over.untilMs - over.fromMs).toBeLessThanOrEqual(31 * 24 * HOUR_MS);
});

test("every class of clicks has its own colour in the chart", () => {
  const colors = Object.values(CLICK_CLASSES).map(({ color }) => color);
  expect([...new Set(colors)]).toEqual(colors);
});
