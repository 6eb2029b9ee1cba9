import { expect, test } from "vitest";
import { firstAndLastStays } from "../../../../lib/rules/pricing/job-plan.ts";
import type { Period } from "../../../../lib/rules/pricing/timeline.ts";

test.each([
  ["one plan with an edit", "aa", [1]],
  ["a return to the first plan", "aba", [0, 1, 2]],
  ["600 switches between two plans", "ab".repeat(300), [0, 1, 598, 599]],
  ["a third plan among the switches", "abacabab", [0, 1, 3, 6, 7]],
])("a job is priced from each plan's first and last stay, with %s", (_, planKeys, positions) => {
  const periods = planKeys.split("").map((planKey, fromMs) => ({ planKey, fromMs }) as Period);
  expect(firstAndLastStays(periods).map(({ fromMs }) => fromMs)).toEqual(positions);
});
