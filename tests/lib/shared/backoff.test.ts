import { expect, test } from "vitest";
import { backoffMs } from "../../../lib/shared/backoff.ts";

test("the delay doubles up to its maximum, however many failures there were", () => {
  expect([0, 1, 2, 3, 4, 5_000].map((failures) => backoffMs(failures, 100, 500))).toEqual([
    100, 100, 200, 400, 500, 500,
  ]);
});

test("jitter spreads the delay over its upper half", () => {
  expect([0, 0.5, 0.999].map((random) => backoffMs(2, 100, 500, random))).toEqual([100, 150, 200]);
});
