import { expect, test } from "vitest";
import { hasLargerPlan } from "../../app/components/billing/plans.ts";
import { DEFAULT_KINDE_PLANS } from "../../lib/providers/kinde/plans.ts";

test.each([
  ["tokens", 10_000, "kinde", true],
  ["tokens", 100_000, "kinde", false],
  ["tokens", null, "kinde", false],
  ["tokens", 10_000, "fixed", false],
  ["images", 0, "kinde", false],
] as const)("an upgrade raises a limit of %s of %s from %s: %s", (feature, limitUnits, provider, helps) => {
  expect(hasLargerPlan(DEFAULT_KINDE_PLANS, feature, { limitUnits, provider })).toBe(helps);
});

test.each([
  [500, false],
  [10_001, true],
  [null, true],
])("a configured plan of %s tokens is an upgrade from 10,000: %s", (tokens, helps) => {
  const plans = [{ key: "own", name: "Own", fee: "1", tokens }];
  expect(hasLargerPlan(plans, "tokens", { limitUnits: 10_000, provider: "kinde" })).toBe(helps);
});
