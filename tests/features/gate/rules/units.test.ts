import { describe, expect, test } from "vitest";

import { addUnits, assertSplit, checkUnits, UNITS_MAX } from "../../../../lib/shared/units.ts";

describe("checkUnits", () => {
  test.each([0, 1, 40_000, 9_007_199_254_740_991])("%s is accepted unchanged", (units) => {
    expect(checkUnits("units", units)).toBeNull();
  });

  test.each([9_007_199_254_740_992, 1.5, -1, Number.NaN, Number.POSITIVE_INFINITY, "5", null, undefined, 5n])(
    "%s is out of range and never rounded",
    (units) => {
      expect(checkUnits("units", units)).toEqual({
        code: "out_of_range",
        field: "units",
        minimum: 0,
        maximum: UNITS_MAX,
        message: "units must be a whole number from 0 to 9007199254740991",
      });
    },
  );

  test.each([
    [1, 0, "below the minimum"],
    [1, 11, "above the maximum"],
  ])("a custom range refuses a value %s", (minimum, units) => {
    expect(checkUnits("steps", units, { minimum, maximum: 10 })).toMatchObject({ minimum, maximum: 10 });
  });
});

describe("sums", () => {
  test("a sum above 2^53 - 1 throws instead of rounding", () => {
    expect(addUnits(UNITS_MAX - 1, 1)).toBe(UNITS_MAX);
    expect(() => addUnits(UNITS_MAX, 1)).toThrow("not an amount");
  });
});

test.each([[[4, 5]], [[11, -1]], [[9.5, 0.5]], [[10, Number.NaN]]])("%j is no split of 10 units", (parts) => {
  expect(() => assertSplit("A payment", 10, [4, 6])).not.toThrow();
  expect(() => assertSplit("A payment", 10, parts)).toThrow(
    `A payment splits 10 units into ${parts.join(", ")}`,
  );
});
