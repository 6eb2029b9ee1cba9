import { createElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { cycleDates, cycleMonth } from "../../app/components/billing/cycle-text.ts";
import {
  formatCount,
  formatDate,
  formatInstant,
  formatInstantSeconds,
  planTitle,
} from "../../app/components/ui/format.ts";
import { LocalTimestamp, TimeAgo, TimeUntil } from "../../app/components/ui/time.tsx";
import { formatTotal } from "../../lib/rules/billing/money.ts";

test("a count of one uses the singular", () => {
  expect(formatCount(1, "meter")).toBe("1 meter");
  expect(formatCount(0, "meter")).toBe("0 meters");
  expect(formatCount(1_200, "batch", "batches")).toBe("1,200 batches");
});

test("two times in the same minute are distinguished by their seconds", () => {
  const [first, second] = [Date.UTC(2026, 11, 3, 12, 0, 5), Date.UTC(2026, 11, 3, 12, 0, 48)];
  expect(formatInstant(first)).toBe(formatInstant(second));
  expect(formatInstantSeconds(first)).toContain(":05");
  expect(formatInstantSeconds(second)).toContain(":48");
});

test.each([
  ["0.756576", "USD", "$0.76"],
  ["-0.005", "USD", "-$0.01"],
  ["0.00123456", "USD", "$0.0012"],
  ["0", "USD", "$0.00"],
  ["1234.5", "JPY", "¥1,235"],
  ["300.8", "HUF", "HUF\u00A0300.80"],
])("a total of %s %s reads %s", (amount, currency, text) => {
  expect(formatTotal(amount, currency)).toBe(text);
});

test.each([
  ["2027-01", "Jan 2027"],
  ["2027-01.2", "Jan 2027 (2nd)"],
  ["2026-12.4", "Dec 2026 (4th)"],
])("cycle %s reads %s", (name, text) => {
  expect(cycleMonth(name)).toBe(text);
});

test("a cycle's dates end on its last day, also if it has no length", () => {
  const startMs = Date.UTC(2027, 0, 1);
  expect(cycleDates({ startMs, endMs: Date.UTC(2027, 1, 1) })).toContain("31");
  expect(cycleDates({ startMs, endMs: startMs })).not.toContain("31");
});

test.each([
  [8.64e15, true],
  [8.64e15 + 1, false],
  [Number.MAX_SAFE_INTEGER, false],
])("the time %i is shown without an error, and as a date: %s", (ms, isDate) => {
  for (const format of [formatDate, formatInstant, formatInstantSeconds]) {
    expect(format(ms)).not.toContain("Invalid");
    expect(format(ms).includes("275760")).toBe(isDate);
  }
  for (const component of [LocalTimestamp, TimeAgo, TimeUntil])
    expect(
      renderToStaticMarkup(createElement<{ ms: number; over: string }>(component, { ms, over: "" })).includes(
        "275760",
      ),
    ).toBe(isDate);
});

test.each([
  ["Pro", "Pro plan"],
  ["Prepaid plan", "Prepaid plan"],
  ["Floorplan", "Floorplan plan"],
])("the plan %s is called %s", (name, title) => {
  expect(planTitle(name)).toBe(title);
});

test.each([20_000, 3_600_000])("two cycles of %i ms on one day have different names", (lengthMs) => {
  const nameOf = (index: number): string => {
    const startMs = Date.UTC(2027, 0, 9, 10) + index * lengthMs;
    return cycleDates({ startMs, endMs: startMs + lengthMs });
  };
  expect(nameOf(0)).not.toBe(nameOf(1));
});
