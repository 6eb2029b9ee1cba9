import { expect, test } from "vitest";
import { countOf, formatInstant, formatInstantSeconds } from "../../app/components/format.ts";
import { formatTotal } from "../../lib/billing/money.ts";

test("one is not many", () => {
  expect(countOf(1, "meter")).toBe("1 meter");
  expect(countOf(0, "meter")).toBe("0 meters");
  expect(countOf(1_200, "batch", "batches")).toBe("1,200 batches");
});

test("two instants of one minute are told apart by their seconds", () => {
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
])("a total of %s %s reads %s", (amount, currency, text) => {
  expect(formatTotal(amount, currency)).toBe(text);
});
