import { beforeAll, expect, test, vi } from "vitest";

import type { BuiltFunctions } from "../../scripts/dev/simulator/world.ts";
import { builtFunctions, firstViolation, withInjectedBug } from "../scripts/simulator/functions.ts";
import { everyNth } from "../helpers/size.ts";

/* Checks that the simulator finds bugs in add-ons. `npm run test:long` runs these seeds without a bug. */

vi.setConfig({ testTimeout: 300_000 });

const SEEDS = [990_000_001, 990_000_003];
const STEPS = 300;

let functions: BuiltFunctions;
beforeAll(async () => {
  functions = await builtFunctions();
});

const BUGS: readonly [name: string, text: string, replacement: string, rule: RegExp][] = [
  ["a fee that ignores the count", "{ ...fee, perSeat: true }", "fee", /an add-on is charged once/],
  ["units for a count that is added again", "seats = Math.max(seats, count)", "seats += count", /the bill/],
];

test.each(everyNth(2, BUGS))("the simulator finds %s", async (_name, text, replacement, rule) => {
  const violation = await firstViolation(SEEDS, STEPS, withInjectedBug(functions, text, replacement));
  expect(violation?.message).toMatch(rule);
});

test.each(BUGS)("the long run can still insert its bug: %s", (_, text, replacement) => {
  expect(() => withInjectedBug(functions, text, replacement)).not.toThrow();
});
