// `npm run test:long [-- --only simulator,chaos --seeds 1..50]`: runs the full-size versions of the tests that
// `npm run check` runs only briefly.
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { firstSeedForCommit, seedRangeForCommit } from "./simulate/fresh-seeds.ts";
import { KNOWN_SEEDS } from "./simulate/known-seeds.ts";
import { parseNumberList } from "./simulate/numbers.ts";
import { runCommand } from "../support/cli.ts";
import { ROOT } from "../support/root.ts";
import { type StepGroups, npmRun, runSteps, selectSteps } from "../support/steps.ts";

const SEEDS = 300;
const WORKERS = Math.min(availableParallelism(), 64);
const FUZZ = "tests/system/fuzz-";
const SABOTAGE = "tests/system/simulator-";
/** The remaining system tests. They are listed by name, because Vitest's --exclude has no effect on its projects. */
const OTHER_SYSTEM_TESTS = readdirSync(join(ROOT, "tests/system"))
  .map((name) => `tests/system/${name}`)
  .filter((path) => !path.startsWith(FUZZ) && !path.startsWith(SABOTAGE));

const simulate = (seeds: string): string[] =>
  npmRun("simulate", `--seeds=${seeds}`, `--workers=${WORKERS}`, "--keep-going");

const OPTIONS = {
  only: {
    type: "string",
    help: "run only these parts, from tests,system,fuzz,sabotage,regressions,simulator,chaos,soak",
  },
  seeds: {
    type: "string",
    help: `simulator seeds, such as 1..50 (default: ${SEEDS} derived from the commit)`,
  },
  kills: { type: "integer", minimum: 1, maximum: 10_000, default: 20, help: "kills in the chaos run" },
  minutes: { type: "number", minimum: 0.1, maximum: 24 * 60, default: 15, help: "duration of the soak" },
} as const;

const USAGE = "npm run test:long -- [options]: runs the heavy tests at their full size";

await runCommand(
  "test:long",
  USAGE,
  OPTIONS,
  ({ only, seeds = seedRangeForCommit(SEEDS), kills, minutes }) => {
    // Validate the range now, so that it does not fail only when the simulator's part starts.
    parseNumberList("--seeds", seeds, "..");
    const env = { HOLDFAST_TEST_SIZE: "full" };
    const parts: StepGroups = {
      tests: [
        { name: "tests", command: npmRun("test:all", "--project=stand-ins"), env },
        {
          name: "gate and ledger tests on the Convex library's database",
          command: npmRun(
            "test:all",
            ...["gate", "ledger", "metering"].map((name) => `tests/features/${name}/model`),
          ),
          env: { ...env, HOLDFAST_TEST_BACKEND: "unpatched" },
        },
      ],
      system: [
        {
          name: "system tests",
          command: npmRun("test:system", ...OTHER_SYSTEM_TESTS),
          env,
        },
      ],
      fuzz: [{ name: "fuzzing", command: npmRun("test:system", FUZZ), env }],
      sabotage: [{ name: "sabotage", command: npmRun("test:system", SABOTAGE), env }],
      regressions: [{ name: "known seeds", command: simulate(KNOWN_SEEDS.join(",")) }],
      simulator: [{ name: "simulator", command: simulate(seeds) }],
      chaos: [
        { name: "chaos", command: npmRun("chaos", `--kills=${kills}`, `--seed=${firstSeedForCommit()}`) },
      ],
      soak: [{ name: "soak", command: npmRun("soak", `--minutes=${minutes}`) }],
    };
    return runSteps("test:long", selectSteps(parts, only));
  },
);
