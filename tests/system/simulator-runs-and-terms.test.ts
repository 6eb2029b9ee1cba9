import { beforeAll, expect, test, vi } from "vitest";

import type { Counter } from "../../scripts/dev/simulator/coverage.ts";
import type { BuiltFunctions } from "../../scripts/dev/simulator/world.ts";
import { builtFunctions, run, withInjectedBug } from "../scripts/simulator/functions.ts";
import { everyNth } from "../helpers/size.ts";

/* Checks that a fresh seed reaches runs and yearly terms, and that the simulator finds bugs in both. */

vi.setConfig({ testTimeout: 300_000 });

/** A seed that has runs and sends `term_end`. */
const SEED = 900_000_005;
const STEPS = 300;

let functions: BuiltFunctions;
beforeAll(async () => {
  functions = await builtFunctions();
});

/** The other situations are too rare to occur in every seed. */
const SITUATIONS: readonly [name: string, seed: number, expected: Counter[]][] = [
  [
    "a yearly seed with runs",
    SEED,
    ["parents", "children", "refused children", "scheduled changes", "predicted refusals"],
  ],
  [
    "a seed with kept and typical holds",
    1_000_000_001,
    ["settlements after a lease", "exceeded typical holds"],
  ],
];

test.each(everyNth(2, SITUATIONS))("%s is clean, and reaches their situations", async (_, seed, expected) => {
  const { violation, coverage } = await run(seed, STEPS, functions);
  expect(violation).toBeNull();
  expect(expected.filter((counter) => !coverage[counter])).toEqual([]);
});

const BUGS: readonly [name: string, text: string, replacement: string, rule: string][] = [
  [
    "a yearly fee that can fall",
    "toScaled(after) < toScaled(before) ?",
    "false ?",
    "a change that the rules refuse is refused",
  ],
  [
    "a refusal of term_end",
    "yearlyTermAt(after, atMs).startMs !== atMs",
    "true",
    "a change is refused only if the rules refuse it",
  ],
  [
    "a child's unspent units that do not return to its parent",
    'parent.status === "running" ? usedUnits : Infinity',
    "Infinity",
    "every unit of a running run is held or spent",
  ],
  [
    "a child that gets more than its parent has left",
    "limitUnits: numbers.limitUnits - sumUnits(grants),",
    "limitUnits: 2 * numbers.limitUnits,",
    "a job uses no more than it held",
  ],
];

test.each(everyNth(4, BUGS))("finds %s", async (_, text, replacement, rule) => {
  const { violation } = await run(SEED, STEPS, withInjectedBug(functions, text, replacement));
  expect(violation).toMatchObject({ rule });
});

test.each(BUGS)("the long run can still insert its bug: %s", (_, text, replacement) => {
  expect(() => withInjectedBug(functions, text, replacement)).not.toThrow();
});
