import { expect, test } from "vitest";
import { lastLine, runScript } from "../scripts/run-script.ts";

/**
 * The test's timeout. The test runs real processes on the build that the other stack tests use, and spends most of its
 * time waiting for pending work.
 */
const TIMEOUT_MS = 8 * 60_000;

test("three kills under load lose nothing and duplicate nothing", { timeout: TIMEOUT_MS }, async () => {
  const argv = ["--kills", "3", "--seed", "5", "--quiet", "--json"];
  const run = await runScript(["scripts/dev/chaos.ts", ...argv]);
  expect(run.stderr).toBe("");
  expect(run.status).toBe(0);
  const result = JSON.parse(lastLine(run.stdout)) as {
    kills: number;
    findings: unknown[];
    lines: { what: string; answered: number }[];
  };
  expect(result).toMatchObject({ kills: 3, findings: [] });
  // Check that the load did some work, because an idle run would also lose nothing.
  for (const what of ["admission", "charge", "settle", "click", "webhook"]) {
    expect(result.lines.find((line) => line.what === what)?.answered).toBeGreaterThan(0);
  }
});
