import { expect, test } from "vitest";
import { parallelUnitsFor } from "../../../../lib/rules/links/parallel-clicks.ts";

test.each([
  [0, Number.MAX_SAFE_INTEGER, 64, [80], 128],
  [0, 16_384, 64, [], 128],
  [1, 16_384, 64, [], 64],
  [488, 1000, 64, [], 4],
  [489, 1000, 64, [], 0],
  [1200, 1000, 64, [], 0],
  [0, 16_384, 192, [], 32],
  [7488, 10_000, 64, [100, 80], 4],
  [7999, 10_000, 64, [100, 80], 0],
  [8000, 10_000, 64, [100, 80], 8],
  [9500, 10_000, 64, [200], 0],
])(
  "at %i of %i clicks, with %i counters and the thresholds %j, a parallel batch bills at most %i",
  (usedUnits, limitUnits, counterCount, thresholds, units) => {
    expect(parallelUnitsFor({ usedUnits, limitUnits, counterCount }, thresholds)).toBe(units);
  },
);
