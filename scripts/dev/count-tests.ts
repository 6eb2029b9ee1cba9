// Prints "N passed, N failed" as counted from test reports (Vitest's and Playwright's JSON): node scripts/dev/count-tests.ts <report>...
// The first failures of each report are repeated above that line, because a CI service may keep only the end of its log.
// Exit 1 when a test or a whole file failed, when no test was executed, or when a report is missing.
import { readFileSync } from "node:fs";
import type { JSONReport, JSONReportSuite } from "@playwright/test/reporter";
import type { JsonTestResult, JsonTestResults } from "vitest/node";

const FAILURES_SHOWN = 5;
const FAILURE_LENGTH_MAX = 1500;

interface Counts {
  passed: number;
  failed: number;
}

type BrowserSuite = Pick<Partial<JSONReportSuite>, "specs" | "suites">;

function countReport(report: JSONReport | JsonTestResults): Counts {
  // Playwright's report has its own totals. A flaky test, which passed only on a retry, counts as failed.
  if ("stats" in report) {
    const { expected, unexpected, flaky } = report.stats;
    repeatFailures(browserFailuresOf(report));
    return { passed: expected, failed: unexpected + flaky + (report.errors ?? []).length };
  }
  const files = report.testResults ?? [];
  const tests = files.flatMap((file) => file.assertionResults ?? []);
  const failures = files.flatMap(failuresOf);
  repeatFailures(failures);
  return { passed: tests.filter(({ status }) => status === "passed").length, failed: failures.length };
}

function repeatFailures(failures: readonly string[]): void {
  for (const failure of failures.slice(0, FAILURES_SHOWN))
    console.error(`FAIL ${failure.slice(0, FAILURE_LENGTH_MAX)}\n`);
}

/** Describes the failures of a Playwright suite and the suites inside it. */
function browserFailuresOf({ specs = [], suites = [] }: BrowserSuite): string[] {
  const own = specs.flatMap(({ file, title, tests }) =>
    tests
      .filter(({ status }) => status === "unexpected" || status === "flaky")
      .map(({ results }) => `${file} > ${title}\n${results[0]?.errors.at(-1)?.message ?? ""}`),
  );
  return [...own, ...suites.flatMap(browserFailuresOf)];
}

/**
 * Describes the failures of one test file. A file that fails to load has no failed tests, so it counts as one failure.
 */
function failuresOf({
  name,
  status,
  message = "",
  assertionResults = [],
}: Partial<JsonTestResult>): string[] {
  const failed = assertionResults.filter((test) => test.status === "failed");
  if (failed.length === 0) return status === "failed" ? [`${name}\n${message}`] : [];
  return failed.map(
    ({ fullName, failureMessages }) => `${name} > ${fullName}\n${failureMessages?.[0] ?? ""}`,
  );
}

function countAll(paths: readonly string[]): Counts & { complete: boolean } {
  const total = { passed: 0, failed: 0, complete: paths.length > 0 };
  for (const path of paths) {
    try {
      const { passed, failed } = countReport(JSON.parse(readFileSync(path, "utf8")));
      total.passed += passed;
      total.failed += failed;
    } catch (error) {
      console.error(`count-tests: ${path}: ${error instanceof Error ? error.message : String(error)}`);
      total.complete = false;
    }
  }
  return total;
}

if (import.meta.main) {
  const { passed, failed, complete } = countAll(process.argv.slice(2));
  if (passed + failed === 0) console.error("count-tests: no test was executed");
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = complete && failed === 0 && passed > 0 ? 0 : 1;
}
