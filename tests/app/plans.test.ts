import { expect, test } from "vitest";
import { hasLargerPlan } from "../../app/app/plan/plans.ts";

test.each([
  ["tokens", 10_000, "kinde", true],
  ["tokens", 100_000, "kinde", false],
  ["tokens", null, "kinde", false],
  ["tokens", 10_000, "fixed", false],
  ["images", 0, "kinde", false],
] as const)("an upgrade raises a limit of %s of %s from %s: %s", (feature, limitUnits, provider, helps) => {
  expect(hasLargerPlan(feature, { limitUnits, provider })).toBe(helps);
});
