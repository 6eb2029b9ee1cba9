/**
 * Runs the product in a simulated environment for each seed, and checks invariants at every commit. A failing seed is
 * shrunk to the relevant steps, and printed with a command that reproduces it.
 *
 *   npm run simulate -- --seed 7 [--steps 300] [--only 3,17-20] [--trace 200]
 *   npm run simulate -- --seeds 1..50 [--workers 2] [--keep-going]
 *   npm run simulate -- --seeds 1..20 --for-seconds 150    then seeds derived from the commit, until the time is up
 */
import { describeCoverage } from "./simulator/coverage.ts";
import { simulate } from "./simulator/run.ts";
import { removeAbandonedFolders } from "./simulator/scratch-folder.ts";
import { makeSteps, type Step } from "./simulator/steps.ts";
import { explainFailure } from "./simulate/explain.ts";
import { firstSeedForCommit } from "./simulate/fresh-seeds.ts";
import { parseNumberList, stepNumbers } from "./simulate/numbers.ts";
import { writeReport } from "./simulate/report.ts";
import {
  buildProductFunctions,
  runInWorkers,
  type SeedRunSummary,
  summarizeSeedRun,
} from "./simulate/seed-runs.ts";
import { runCommand, usageError } from "../support/cli.ts";
import { RESULT_OPTIONS, saveRun, createRunStamp } from "../support/results.ts";

const OPTIONS = {
  seed: { type: "integer", minimum: 0, maximum: 1_999_999_999, help: "run one seed" },
  seeds: { type: "string", help: "run several seeds, such as 1..50 or 18,40..45" },
  every: {
    type: "integer",
    minimum: 1,
    maximum: 1_000,
    default: 1,
    help: "run every nth seed; --seeds 5..500 --every 5 selects those with heavy webhook loss",
  },
  steps: { type: "integer", minimum: 1, maximum: 100_000, default: 300, help: "steps per seed" },
  only: { type: "string", help: "run only these steps of one seed, such as 3,17-20" },
  trace: { type: "integer", minimum: 1, help: "print this many lines from the end of the trace" },
  workers: { type: "integer", minimum: 1, maximum: 64, default: 1, help: "number of worker processes" },
  "for-seconds": {
    type: "integer",
    minimum: 1,
    help: "continue with new seeds until this many seconds have passed in total",
  },
  report: { type: "string", help: "write the result to this file in Vitest's JSON format" },
  save: RESULT_OPTIONS.save,
  "keep-going": { type: "boolean", help: "continue after a seed fails" },
  "no-shrink": { type: "boolean", help: "report a failure without minimizing its steps" },
} as const;

const USAGE =
  "npm run simulate -- [options]: checks invariants in a deterministic simulation with injected faults";

await runCommand("simulate", USAGE, OPTIONS, async (options) => {
  const { steps: count, only, seeds, workers } = options;
  if (seeds !== undefined && options.seed !== undefined)
    throw usageError("--seed cannot be combined with --seeds");
  if (only !== undefined && (seeds !== undefined || workers > 1 || options["for-seconds"] !== undefined))
    throw usageError("--only requires a single --seed");
  const requested = seeds === undefined ? [options.seed ?? 1] : parseNumberList("--seeds", seeds, "..");
  const fixed = requested.filter((_, index) => index % options.every === 0);
  const kept = only === undefined ? null : stepNumbers(only, count);
  removeAbandonedFolders();
  const stamp = createRunStamp();
  const source = seedSource(fixed, options["for-seconds"]);
  const ended: SeedRunSummary[] = [];
  const failed: number[] = [];
  const onEnd = (summary: SeedRunSummary, realMs: number): void => {
    console.log(line(summary, realMs));
    ended.push(summary);
    if (summary.failure === null) return;
    failed.push(summary.seed);
    if (!options["keep-going"]) source.stop();
  };

  const stepsOf = (seed: number): Step[] => {
    const steps = makeSteps(seed, count);
    return kept === null ? steps : steps.filter(({ number }) => kept.has(number));
  };
  const functions = workers === 1 ? await buildProductFunctions() : null;
  if (functions === null) await runInWorkers(workers, count, source.next, onEnd);
  else {
    for (let seed = source.next(); seed !== null; seed = source.next()) {
      const startMs = performance.now();
      const outcome = await simulate(seed, stepsOf(seed), functions);
      if (options.trace !== undefined) console.log(outcome.trace.slice(-options.trace).join("\n"));
      onEnd(summarizeSeedRun(outcome), performance.now() - startMs);
    }
  }
  const [first] = failed;
  if (first !== undefined) {
    const built = functions ?? (await buildProductFunctions());
    const outcome = await simulate(first, stepsOf(first), built);
    const shown = { count, isWhole: only === undefined, shrinks: !options["no-shrink"] };
    if (outcome.violation !== null)
      await explainFailure(outcome, outcome.violation, stepsOf(first), built, shown);
  }
  const isFixed = new Set(fixed);
  const results = ended.map(({ seed, failure }) => ({ seed, isClean: failure === null }));
  if (options.report !== undefined) {
    const fresh = results.filter(({ seed }) => !isFixed.has(seed));
    writeReport(
      options.report,
      results.filter(({ seed }) => isFixed.has(seed)),
      fresh,
    );
  }
  console.log(describeCoverage(ended.map(({ coverage }) => coverage)).join("\n"));
  const fresh = source.fresh();
  if (fresh !== null)
    console.log(`to repeat the fresh seeds: npm run simulate -- --seeds ${fresh} --steps ${count}`);
  const stepsRun = ended.reduce((sum, { begun }) => sum + begun, 0);
  const cleanCount = ended.length - failed.length;
  if (options.save) {
    saveRun("simulate", {
      ...stamp,
      command: `npm run simulate -- ${process.argv.slice(2).join(" ")}`,
      clean: cleanCount,
      failed: failed.length,
      steps: stepsRun,
    });
  }
  const bad = failed.length === 0 ? "" : `, ${failed.length} seeds failed`;
  console.log(`${cleanCount} seeds clean, ${stepsRun} steps${bad}`);
  return failed.length === 0 ? 0 : 1;
});

/** Supplies the requested seeds, and then fresh seeds derived from the git commit until the time is up. */
function seedSource(fixed: readonly number[], forSeconds: number | undefined) {
  const untilMs = forSeconds === undefined ? 0 : performance.now() + forSeconds * 1_000;
  const freshFrom = firstSeedForCommit();
  const waiting = [...fixed];
  let freshCount = 0;
  let isStopped = false;
  if (forSeconds !== undefined) console.log(`fresh seeds from ${freshFrom}`);
  return {
    next: (): number | null => {
      if (isStopped) return null;
      const seed = waiting.shift();
      if (seed !== undefined) return seed;
      // Run at least one fresh seed, however long the fixed seeds took.
      const isFirst = forSeconds !== undefined && freshCount === 0;
      return isFirst || performance.now() < untilMs ? freshFrom + freshCount++ : null;
    },
    stop: (): void => {
      isStopped = true;
    },
    /** Returns the fresh seeds used so far in the format of --seeds, or null if there were none. */
    fresh: () => (freshCount === 0 ? null : `${freshFrom}..${freshFrom + freshCount - 1}`),
  };
}

function line(summary: SeedRunSummary, realMs: number): string {
  const { seed, failure, begun, commits, conflicts, crashes, virtualMs, digest } = summary;
  const numbers = `${begun} steps, ${commits} commits, ${conflicts} conflicts, ${crashes} crashes`;
  const time = `${Math.round(virtualMs / 1_000)} s simulated in ${(realMs / 1_000).toFixed(1)} s`;
  const end = failure === null ? "clean" : `FAILED (${failure.split("\n")[0]})`;
  return `seed ${seed} ${end}: ${numbers}, ${time}, ${digest.slice(0, 12)}`;
}
