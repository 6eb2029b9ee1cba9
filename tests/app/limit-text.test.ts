import { expect, test } from "vitest";

import { formatLimitValue } from "../../app/components/billing/limit-text.ts";

test.each([
  ["a limit", { limitUnits: 10_000 }, "10,000"],
  ["a limit of zero", { limitUnits: 0 }, "0"],
  ["unlimited", { limitUnits: null }, "unlimited"],
  ["an unknown limit", null, "unknown"],
])("the value of %s", (_name, limit, text) => {
  expect(formatLimitValue(limit, undefined)).toBe(text);
});
