import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

import { parseNumberList, stepNumbers } from "../../scripts/dev/simulate/numbers.ts";
import { writeReport } from "../../scripts/dev/simulate/report.ts";
import { ROOT } from "../../scripts/support/root.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-simulate-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function run(program: string, ...args: string[]): { status: number | null; lines: string[]; errors: string } {
  const nodeArgs = program.endsWith(".ts") ? [program] : [program];
  const { status, stdout, stderr } = spawnSync(process.execPath, [...nodeArgs, ...args], {
    cwd: ROOT,
    encoding: "utf8",
  });
  return { status, lines: stdout.trimEnd().split("\n"), errors: stderr };
}
const digests = (lines: readonly string[]): string[] =>
  lines.filter((line) => line.startsWith("seed ")).map((line) => `${line.split(":")[0]} ${line.slice(-12)}`);

test("two workers run each seed once, with the same results as a single process", () => {
  const report = join(folder, "report.json");
  const args = ["--seeds", "1..3", "--steps", "15"];
  const alone = run("scripts/dev/simulate.ts", ...args);
  const shared = run("scripts/dev/simulate.ts", ...args, "--workers", "2", "--report", report);
  expect([alone.status, shared.status]).toEqual([0, 0]);
  expect(digests(shared.lines).toSorted()).toEqual(digests(alone.lines));
  expect(shared.lines.at(-1)).toBe("3 seeds clean, 45 steps");
  expect(run("scripts/dev/count-tests.ts", report)).toMatchObject({
    status: 0,
    lines: ["3 passed, 0 failed"],
  });
}, 300_000);

test("fresh seeds run until the time is up, and one command repeats them", () => {
  const report = join(folder, "report.json");
  const args = ["--seeds", "1..1", "--steps", "5", "--for-seconds", "4", "--report", report];
  const { status, lines } = run("scripts/dev/simulate.ts", ...args);
  expect(status).toBe(0);
  expect(lines.at(-2)).toMatch(/: npm run simulate -- --seeds \d+\.\.\d+ --steps 5$/);
  const [first, last] = /(\d+)\.\.(\d+)/.exec(lines.at(-2)!)!.slice(1).map(Number);
  const clean = 1 + last! - first! + 1;
  expect(lines.at(-1)).toBe(`${clean} seeds clean, ${clean * 5} steps`);
  // The fresh seeds count as one test, however many ran.
  expect(run("scripts/dev/count-tests.ts", report).lines).toEqual(["2 passed, 0 failed"]);
}, 300_000);

test("--every runs every nth seed of a range", () => {
  const { lines } = run("scripts/dev/simulate.ts", "--seeds", "5..12", "--every", "5", "--steps", "5");
  expect(digests(lines).map((line) => line.slice(0, -13))).toEqual(["seed 5 clean", "seed 10 clean"]);
}, 300_000);

test("a failed seed is a failed test", () => {
  const report = join(folder, "reports", "report.json");
  writeReport(
    report,
    [
      { seed: 1, isClean: true },
      { seed: 2, isClean: false },
    ],
    [{ isClean: true }, { isClean: false }],
  );
  expect(readFileSync(report, "utf8")).toContain("seed 2 is clean");
  expect(run("scripts/dev/count-tests.ts", report)).toMatchObject({
    status: 1,
    lines: ["1 passed, 2 failed"],
  });
});

test("ranges of seeds and steps are parsed, and descending or out-of-bounds ones are refused", () => {
  expect(parseNumberList("--seeds", "7", "..")).toEqual([7]);
  expect(parseNumberList("--seeds", "3..5", "..")).toEqual([3, 4, 5]);
  expect(parseNumberList("--seeds", "18,3..4", "..")).toEqual([18, 3, 4]);
  for (const text of ["20..1", "1..2..3", "7,5..4"]) {
    expect(() => parseNumberList("--seeds", text, "..")).toThrow("ascending");
  }
  expect([...stepNumbers("3,4-5", 5)]).toEqual([3, 4, 5]);
  expect(() => stepNumbers("3,5-6", 5)).toThrow("step 6");
  expect(() => stepNumbers("0", 5)).toThrow("step 0");
});

test.each([
  "--seeds 1..x",
  "--seed -1",
  "--seeds 1..2 --only 3",
  "--workers 0",
  "--seeds 20..1",
  "--seed 7 --steps 5 --only 6",
  "--seed 7 --seeds 1..2 --steps 5",
])(
  "%s is a usage error with exit code 2, unlike a failed or clean seed",
  (args) => {
    const { status, lines, errors } = run("scripts/dev/simulate.ts", ...args.split(" "));
    expect({ status, lines }).toEqual({ status: 2, lines: [""] });
    expect(errors).toMatch(/^simulate: [^\n]+\n$/);
  },
  60_000,
);
