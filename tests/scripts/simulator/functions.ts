import { join } from "node:path";

import { buildFunctions } from "../../../lib/local-convex/bundle.ts";
import { simulate, type SimulationOutcome } from "../../../scripts/dev/simulator/run.ts";
import { makeSteps } from "../../../scripts/dev/simulator/steps.ts";
import type { BuiltFunctions } from "../../../scripts/dev/simulator/world.ts";

const functionsDir = join(import.meta.dirname, "../../../convex");

/** Builds the product's functions. Call it once for all the tests of a file. */
export async function builtFunctions(): Promise<BuiltFunctions> {
  return { functionsDir, build: await buildFunctions(functionsDir) };
}

const NAME = /[A-Za-z_]\w*/g;

/**
 * Returns a copy of the functions with a bug, by replacing `text` with `by`. `text` must occur exactly once in the
 * bundle. Names also match with the digits that the bundler appends when they clash, as in `status: status2`.
 */
export function withInjectedBug(functions: BuiltFunctions, text: string, by: string): BuiltFunctions {
  const pattern = new RegExp(text.replaceAll(/[^\w ]/g, "\\$&").replaceAll(NAME, "(?:$&: )?$&\\d*"), "g");
  const bundles = functions.build.functions.map((bundle) => {
    const found = bundle.code.match(pattern) ?? [];
    if (found.length !== 1) throw new Error(`${text} is in the bundle ${found.length} times`);
    const names = new Map(found[0].match(NAME)!.map((name) => [name.replace(/\d+$/, ""), name]));
    const replacement = by.replaceAll(NAME, (name) => names.get(name) ?? name);
    return { ...bundle, code: bundle.code.replace(pattern, () => replacement) };
  });
  return { functionsDir, build: { ...functions.build, functions: bundles } };
}

export const run = (seed: number, steps: number, functions: BuiltFunctions): Promise<SimulationOutcome> =>
  simulate(seed, makeSteps(seed, steps), functions);

/** Runs the seeds in order, and returns the first violation. */
export async function firstViolation(
  seeds: readonly number[],
  steps: number,
  functions: BuiltFunctions,
): Promise<Error | null> {
  for (const seed of seeds) {
    const { violation } = await run(seed, steps, functions);
    if (violation !== null) return violation;
  }
  return null;
}
