import { expect, test } from "vitest";
import { sizeForRun } from "../../../helpers/size.ts";
import { historyOf, type Step } from "./histories.ts";
import { play } from "./play.ts";

const SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);
const COUNT = Number(process.env["HOLDFAST_TEST_HISTORIES"] ?? sizeForRun(3, 300));
/** With the first three seeds, these fail if any one of the five rules for debts is disabled. */
const KNOWN_SEEDS = [5, 9, 42];
const SEEDS = new Set([...Array.from({ length: COUNT }, (_, index) => SEED + index), ...KNOWN_SEEDS]);

const failureOf = (steps: readonly Step[]) => play(steps).then(() => null, String);

/** Returns null, or the failure of a history from which no further step can be dropped. */
async function shortestFailureOf(history: readonly Step[]): Promise<string | null> {
  let [steps, failure] = [history, await failureOf(history)];
  if (failure === null) return null;
  for (let index = steps.length - 1; index >= 0; index -= 1) {
    const shorter = steps.toSpliced(index, 1);
    const found = await failureOf(shorter);
    if (found !== null) [steps, failure] = [shorter, found];
  }
  return `${failure} after ${JSON.stringify(steps)}`;
}

test.for([...SEEDS])(
  "seed %i: units are given or invoiced once, payments are foretold, and only credit stops",
  { tags: ["slow"], timeout: 180_000 },
  async (seed) => expect(await shortestFailureOf(await historyOf(seed))).toBeNull(),
);
