import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { freePort } from "../../scripts/stack/ports.ts";
import { startFakeGate, type FakeGate } from "../scripts/fake-gate.ts";
import { lastLine, runScript } from "../scripts/run-script.ts";

let gate: FakeGate;
beforeEach(async () => {
  gate = await startFakeGate();
});
afterEach(() => gate.close());

const load = (...argv: string[]) =>
  runScript(["scripts/load.mjs", "--url", gate.url, "--operator-key", "hf_op_test", ...argv]);

describe("a load run", () => {
  test("with 120 jobs of 1,000 and a limit of 100,000, starts 100, refuses 20 and spends 100,000", async () => {
    const run = await load("--json");
    expect(run).toMatchObject({ status: 0, stderr: "" });
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({
      started: 100,
      refused: 20,
      failed: 0,
      spent: 100_000,
      held: 0,
      limit: 100_000,
      seconds: expect.any(Number),
      requestsPerSecond: expect.any(Number),
      p50Ms: expect.any(Number),
      p95Ms: expect.any(Number),
      p99Ms: expect.any(Number),
    });
    expect(run.stdout).toContain("100 started, 20 refused, 100000 spent\n");
    expect(run.stdout).toMatch(/started +100\n/);
    expect(run.stdout).not.toContain("\r");
  });

  test("opens its connections with reads before the first job", async () => {
    await load("--jobs", "3");
    expect(gate.seen.slice(0, 7)).toEqual([
      "POST /accounts",
      "POST /accounts/account0/keys",
      ...Array.from({ length: 4 }, () => "GET /usage"),
      "POST /jobs",
    ]);
  });

  test("raises its account's rate limit if necessary, and says so", async () => {
    const run = await load("--jobs", "300", "--limit", "1000000");
    expect(run.status).toBe(0);
    expect(run.stdout).toContain("300 jobs per minute");
    expect(run.stdout).toMatch(/started +300\n/);
  });

  test("counts rate limit refusals as refused on an existing account", async () => {
    await load("--jobs", "1");
    const run = await load("--api-key", "account0", "--jobs", "130", "--limit", "5", "--json");
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({
      started: 99,
      refused: 31,
      spent: 99_000,
      limit: 100_000,
    });
    expect(run.stdout).toContain("--limit is ignored");
  });

  test("fails when a request fails, and shows which", async () => {
    gate.fault = (_method, path) => (path === "/jobs/job3/settle" ? 500 : null);
    const run = await load("--jobs", "10", "--concurrency", "2");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain("POST /api/v1/jobs/job3/settle returned 500: made by the test");
    expect(run.stderr).toContain("load: 1 jobs failed");
  });

  test("fails when units remain held", async () => {
    gate.fault = (_method, path) => (path === "/jobs/job3/charge" ? 500 : null);
    const run = await load("--jobs", "10");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain("load: 1000 units are still held");
  });

  test("fails when more is spent than the limit allows", async () => {
    gate.chargesTwice = true;
    const run = await load("--jobs", "10", "--charges", "4", "--limit", "10000", "--json");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain("over the limit");
  });

  test("fails when the gate refuses jobs that fit, and says what was expected", async () => {
    gate.refusesAll = true;
    const run = await load();
    expect(run.status).toBe(1);
    expect(run.stderr).toBe(
      "load: 0 started, expected 100\nload: 120 refused, expected 20\nload: 0 spent, expected 100000\n",
    );
  });

  test("fails when the ledger has less than was spent, also on an existing account", async () => {
    gate.losesHalf = true;
    const fresh = await load("--jobs", "10");
    expect(fresh).toMatchObject({ status: 1, stderr: "load: 5000 spent, expected 10000\n" });
    const again = await load("--api-key", "account0", "--jobs", "4");
    expect(again).toMatchObject({ status: 1, stderr: "load: 2000 spent, expected 4000\n" });
  });

  test("fails when more jobs start than the limit allows", async () => {
    gate.isUnlimited = true;
    const run = await load("--jobs", "3", "--limit", "2000");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain("load: 3 started, expected 2\n");
  });

  test("ends its running jobs and fails when it is interrupted", async () => {
    const argv = ["--url", gate.url, "--operator-key", "hf_op_test", "--jobs", "100000"];
    const child = spawn(process.execPath, ["scripts/load.mjs", ...argv, "--limit", "100000000"], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    gate.fault = (_method, path) => {
      if (path === "/jobs/job9/settle") child.kill("SIGINT");
      return null;
    };
    let stderr = "";
    child.stderr.on("data", (chunk) => (stderr += String(chunk)));
    expect(await once(child, "close")).toEqual([1, null]);
    expect(stderr).toMatch(/^load: interrupted after \d+ of 100000 jobs\n$/);
  });

  test("retries a request without a response for the configured time, and counts it once", async () => {
    let faults = 0;
    gate.fault = (_method, path) =>
      path !== "/usage" && faults++ % 5 === 4 ? (faults % 2 ? 503 : "lost_reply") : null;
    const run = await load("--jobs", "20", "--retry-seconds", "30", "--json");
    expect(run.stderr).toBe("");
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({
      started: 20,
      failed: 0,
      spent: 20_000,
      held: 0,
    });
    expect(run.status).toBe(0);
  });

  test("retries its opening reads, but counts a job's 503 as a failure", async () => {
    const counts = { "GET /usage": 0, "POST /jobs": 0 } as Record<string, number>;
    gate.fault = (method, path) => ([1, 3].includes(++counts[`${method} ${path}`]!) ? 503 : null);
    const run = await load("--jobs", "5", "--json");
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({ started: 3, failed: 2, spent: 3000 });
    expect(run.status).toBe(1);
  });

  test("says in one line that the server is down", async () => {
    const url = `http://localhost:${await freePort()}`;
    const run = await runScript(["scripts/load.mjs", "--url", url, "--operator-key", "hf_op_test"]);
    expect(run.status).toBe(1);
    expect(run.stderr).toBe(
      `load: cannot reach the server at ${url} (ECONNREFUSED); check --url, or start it with: npm start\n`,
    );
  });

  test("says in one line that it needs a key", async () => {
    const run = await runScript(["scripts/load.mjs", "--url", gate.url, "--data-dir", "/nowhere"]);
    expect(run.status).toBe(1);
    expect(run.stderr).toMatch(/^load: no operator key in \/nowhere\/operator-key \(ENOENT\)[^\n]*\n$/);
  });

  test.each([["--jobs", "0"], ["--jobs", "1.5"], ["--concurrency", "5000"], ["--url", "nope"], ["--bogus"]])(
    "refuses %s %s with one line and exit code 2",
    async (...argv) => {
      const run = await load(...argv.filter((word) => typeof word === "string"));
      expect(run.status).toBe(2);
      expect(run.stderr).toMatch(/^load: [^\n]+\n$/);
    },
  );
});
