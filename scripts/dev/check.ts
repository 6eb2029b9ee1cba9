// `npm run check [-- --only static,tests]`: everything CI runs. Each group can run alone, as a job of its own.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { runCommand } from "../support/cli.ts";
import { ROOT } from "../support/root.ts";
import { type StepGroups, npmRun, runSteps, selectSteps, type Step } from "../support/steps.ts";

/** Returns the path of a test report. The CI script, .ci/run, counts the tests in these reports. */
const reportOf = (name: string): string => `test-reports/${name}.json`;
const reportTo = (name: string): string[] => [
  "--reporter=default",
  "--reporter=json",
  `--outputFile.json=${reportOf(name)}`,
];

/**
 * A seed takes up to 30 seconds of CPU time, so `npm run test:long` runs the other known seeds. Together, these have
 * add-ons, daily units, yearly plans, attempts, and plan changes at Kinde that start a new period.
 */
const SEEDS = "1020800029,1021000187,1021100036,1021200079,1080000004";

const BUILD: Step = { name: "build", command: npmRun("build", "--if-needed") };

const PYTHON = [process.env["HOLDFAST_TEST_PYTHON"] || "python3", "-m"];
const PYTHON_SDK = "lib/sdk-python";
const PYTHON_TESTS = "tests/lib/sdk-python";
const PYTHON_CONFIG = `${PYTHON_SDK}/pyproject.toml`;
const RUFF_ARGS = [`--config=${PYTHON_CONFIG}`, PYTHON_SDK, PYTHON_TESTS];

const GROUPS: StepGroups = {
  static: [
    { name: "format", command: ["npx", "oxfmt", "--check", "."] },
    { name: "lint", command: npmRun("lint") },
    { name: "types", command: npmRun("types") },
    { name: "dead code", command: ["npx", "knip"] },
    { name: "generated code", command: npmRun("codegen", "--check") },
    { name: "push check", command: npmRun("push-check") },
  ],
  tests: [
    { name: "tests", command: npmRun("test:all", "--project=stand-ins", ...reportTo("vitest")) },
    {
      name: "gate tests on the Convex library's database",
      command: ["npx", "vitest", "run", "tests/features/gate/model", "--maxWorkers=2"],
      env: { HOLDFAST_TEST_BACKEND: "unpatched" },
    },
  ],
  python: [
    { name: "python format", command: [...PYTHON, "ruff", "format", "--check", ...RUFF_ARGS] },
    { name: "python lint", command: [...PYTHON, "ruff", "check", ...RUFF_ARGS] },
    { name: "python types", command: [...PYTHON, "mypy", `--config-file=${PYTHON_CONFIG}`, PYTHON_SDK] },
    { name: "python tests", command: [...PYTHON, "pytest", PYTHON_TESTS, `--report=${reportOf("python")}`] },
  ],
  system: [BUILD, { name: "system tests", command: npmRun("test:system", ...reportTo("system")) }],
  simulator: [
    {
      name: "simulator",
      command: npmRun("simulate", `--seeds=${SEEDS}`, "--workers=2", `--report=${reportOf("simulator")}`),
    },
  ],
  browser: [
    BUILD,
    {
      name: "browser tests",
      command: npmRun("test:e2e", "--reporter=list,json"),
      env: { PLAYWRIGHT_JSON_OUTPUT_NAME: reportOf("e2e") },
      onFailure: printFailedPages,
    },
  ],
};

const OPTIONS = {
  only: { type: "string", help: `run only these groups, from ${Object.keys(GROUPS).join(",")}` },
  skip: { type: "string", help: "run all groups except these" },
} as const;

await runCommand(
  "check",
  "npm run check -- [options]: runs everything that CI runs",
  OPTIONS,
  ({ only, skip }) => runSteps("check", selectSteps(GROUPS, only, skip)),
);

/**
 * Prints Playwright's snapshot of each page on which a test failed, because a CI machine's files are gone after the
 * run.
 */
async function printFailedPages(): Promise<void> {
  for (const entry of await readdir(join(ROOT, "test-results")).catch(() => [])) {
    const path = join("test-results", entry, "error-context.md");
    const text = await readFile(join(ROOT, path), "utf8").catch(() => null);
    if (text !== null) console.log(`\n--- ${path}\n${text}`);
  }
}
