import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";

const folder = mkdtempSync(join(tmpdir(), "holdfast-count-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function runOn(...reports: (object | string)[]) {
  const paths = reports.map((report, index) => {
    const path = join(folder, `${index}.json`);
    writeFileSync(path, typeof report === "string" ? report : JSON.stringify(report));
    return path;
  });
  return spawnSync(process.execPath, ["scripts/dev/count-tests.ts", ...paths], { encoding: "utf8" });
}

function count(...reports: (object | string)[]) {
  const run = runOn(...reports);
  return { line: run.stdout.trim().split("\n").at(-1), status: run.status };
}

const file = (status: string, ...tests: string[]) => ({
  status,
  assertionResults: tests.map((test) => ({ status: test })),
});

describe("the count of tests", () => {
  test("adds up all reports", () => {
    const report = { testResults: [file("passed", "passed", "passed", "skipped")] };
    expect(count(report, report)).toEqual({ line: "4 passed, 0 failed", status: 0 });
  });

  test("accepts both Vitest and Playwright reports", () => {
    const vitest = { testResults: [file("passed", "passed")] };
    const browser = { stats: { expected: 3, unexpected: 0, flaky: 0, skipped: 0 }, errors: [] };
    expect(count(vitest, browser)).toEqual({ line: "4 passed, 0 failed", status: 0 });
    const failing = { stats: { expected: 3, unexpected: 1, flaky: 1, skipped: 0 }, errors: [{}] };
    expect(count(vitest, failing)).toEqual({ line: "4 passed, 3 failed", status: 1 });
  });

  test("fails with a failed test", () => {
    const report = { testResults: [file("failed", "passed", "failed")] };
    expect(count(report)).toEqual({ line: "1 passed, 1 failed", status: 1 });
  });

  test("repeats each failure with its cause", () => {
    const failed = { status: "failed", fullName: "adds", failureMessages: ["1 is not 2"] };
    const testResults = [
      { name: "a.test.ts", status: "failed", assertionResults: [failed] },
      { name: "b.test.ts", status: "failed", message: "no such module" },
    ];
    expect(runOn({ testResults }).stderr).toMatch(/a.test.ts > adds\n1 is not 2.*b.test.ts\nno such module/s);
  });

  test("repeats a browser failure, even after many other failures", () => {
    const vitest = { testResults: [file("failed", ...Array.from({ length: 9 }, () => "failed"))] };
    const spec = (title: string, status: string, errors: object[]) => ({
      file: "a.spec.ts",
      title,
      tests: [{ status, results: [{ errors }] }],
    });
    const specs = [spec("opens", "expected", []), spec("pages", "unexpected", [{ message: "1 is not 5" }])];
    const browser = { stats: { expected: 1, unexpected: 1, flaky: 0 }, suites: [{ suites: [{ specs }] }] };
    const { stderr } = runOn(vitest, browser);
    expect(stderr).toContain("a.spec.ts > pages\n1 is not 5");
    expect(stderr).not.toContain("opens");
  });

  test("counts a file that does not load as failed", () => {
    const report = { testResults: [file("passed", "passed"), file("failed")] };
    expect(count(report)).toEqual({ line: "1 passed, 1 failed", status: 1 });
  });

  test("fails when no test was executed", { tags: ["slow"] }, () => {
    expect(count({ testResults: [file("passed", "skipped")] })).toEqual({
      line: "0 passed, 0 failed",
      status: 1,
    });
    expect(count()).toEqual({ line: "0 passed, 0 failed", status: 1 });
  });

  test("fails when a report cannot be read, even if the others pass", () => {
    const report = { testResults: [file("passed", "passed")] };
    expect(count(report, "{")).toEqual({ line: "1 passed, 0 failed", status: 1 });
  });
});
