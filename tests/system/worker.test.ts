import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createApiClient } from "../../scripts/support/api-client.ts";
import { startFakeGate, type FakeGate } from "../scripts/fake-gate.ts";
import { runScript } from "../scripts/run-script.ts";

let gate: FakeGate;
beforeEach(async () => {
  gate = await startFakeGate();
  await post("/accounts", "hf_op_test", { name: "worker", limitUnits: 100_000 });
});
afterEach(() => gate.close());

async function post(path: string, token: string, body: object): Promise<unknown> {
  const response = await fetch(`${gate.url}/api/v1${path}`, {
    method: "POST",
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify(body),
  });
  return response.json();
}

const argv = (...more: string[]) => ["scripts/worker.mjs", "--key", "k", "--url", gate.url, ...more];
const env = { HOLDFAST_API_KEY: "account0" };
const worker = (...more: string[]) => runScript(argv("--step-ms", "1", ...more), env);

/** Starts a worker that stays inside its first step, and waits until that step is charged. */
async function workerInFirstStep() {
  const child = spawn(process.execPath, argv("--step-ms", "60000"), {
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  let stdout = "";
  await new Promise<void>((resolve) => {
    child.stdout.on("data", (chunk) => {
      stdout += String(chunk);
      if (stdout.includes("step 1")) resolve();
    });
  });
  return { child, output: () => stdout };
}

describe("a worker", () => {
  test("prints one line for each step, and settles", async () => {
    const run = await worker("--steps", "3");
    expect(run).toMatchObject({ status: 0, stderr: "" });
    expect(run.stdout.split("\n")).toEqual([
      "job job0: holds 10000 units",
      "step 1: charged 1000, used 1000 of 10000",
      "step 2: charged 1000, used 2000 of 10000",
      "step 3: charged 1000, used 3000 of 10000",
      "job job0: completed, used 3000, returned 7000",
      "",
    ]);
  });

  test("stops with a distinct exit code when a step is capped", async () => {
    const run = await worker("--units", "1500", "--steps", "9");
    expect(run.status).toBe(3);
    expect(run.stdout).toContain("step 2: charged 500, used 1500 of 1500\njob job0: capped");
    expect(run.stdout).not.toContain("step 3");
  });

  test("says why it was refused, and what to do next", async () => {
    const run = await worker("--units", "100001");
    expect(run).toMatchObject({
      status: 1,
      stderr: "worker: POST /api/v1/jobs returned 402: They do not fit. Ask for less.\n",
    });
  });

  test("settles as cancelled on Ctrl-C", async () => {
    const { child, output } = await workerInFirstStep();
    child.kill("SIGINT");
    const [status] = await once(child, "close");
    expect(status).toBe(130);
    expect(output()).toContain("job job0: cancelled, used 1000, returned 9000");
  });

  test("killed inside a step is resumed at the next one by a worker that takes over", async () => {
    const { child } = await workerInFirstStep();
    child.kill("SIGKILL");
    await once(child, "close");

    const second = await worker();
    expect(second).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/^worker: job job0 .*--take-over\n$/),
    });

    const third = await worker("--take-over", "--steps", "3");
    expect(third.status).toBe(0);
    expect(third.stdout.split("\n").slice(0, 2)).toEqual([
      "job job0: taken over after step 1",
      "step 2: charged 1000, used 2000 of 10000",
    ]);
    expect(third.stdout).toContain("job job0: completed, used 3000");
  });

  test("continues its own job when the admission response was lost", async () => {
    let isLost = false;
    gate.fault = (_method, path) => (path === "/jobs" && !isLost ? ((isLost = true), "lost_reply") : null);
    const run = await worker("--steps", "2");
    expect(run).toMatchObject({ status: 0, stderr: "" });
    expect(run.stdout).toContain("job job0: completed, used 2000");
  });

  test("retries within its lease when a response never arrives", async () => {
    let isSilent = false;
    gate.fault = (_method, path) =>
      path === "/jobs/job0/charge" && !isSilent ? ((isSilent = true), "silence") : null;
    const run = await worker("--steps", "2");
    expect(run).toMatchObject({ status: 0, stderr: "" });
    expect(run.stdout).toContain("job job0: completed, used 2000");
  }, 30_000);

  test.each([502, 503, 504])("retries when a restarting server responds with %i", async (status) => {
    const isAsked = new Set<string>();
    // Each kind of call fails once, as it would while the server restarts.
    gate.fault = (_method, path) => (isAsked.has(path) ? null : (isAsked.add(path), status));
    const run = await worker("--steps", "2");
    expect(run).toMatchObject({ status: 0, stderr: "" });
    expect(run.stdout).toContain("job job0: completed, used 2000");
  });

  test("does not mistake another worker's job for its own after a lost response", async () => {
    await post("/jobs", "account0", { key: "k", units: 10_000 });
    let isLost = false;
    gate.fault = () => (isLost ? null : ((isLost = true), "lost_reply"));
    expect(await worker()).toMatchObject({ status: 1, stdout: "" });
    expect(gate.seen).not.toContain("POST /jobs/job0/heartbeat");
  });

  test("keeps working beyond its lease length while its heartbeats succeed", async () => {
    gate.leaseMs = 3_000;
    const run = await worker("--steps", "1", "--step-ms", "4000");
    expect(run).toMatchObject({ status: 0, stderr: "" });
  });

  test("stops when it cannot reach the server for the length of its lease", async () => {
    gate.leaseMs = 1_500;
    gate.fault = (_method, path) => (path === "/jobs/job0/heartbeat" ? "silence" : null);
    const run = await worker("--steps", "2", "--step-ms", "10000");
    expect(run).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/^worker: .*1\.5 s.*lease of job job0.*\n$/),
    });
    expect(gate.seen).not.toContain("POST /jobs/job0/settle");
  });

  test.each([401, 403, 404])("stops when a heartbeat gets %i", async (status) => {
    gate.leaseMs = 1_500;
    gate.fault = (_method, path) => (path === "/jobs/job0/heartbeat" ? status : null);
    const run = await worker("--steps", "2", "--step-ms", "10000");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain(`heartbeat returned ${status}: made by the test`);
    expect(gate.seen).not.toContain("POST /jobs/job0/settle");
  });

  test("sends no more requests once its client is closed", async () => {
    const client = createApiClient({ url: gate.url, connections: 1, timeoutMs: 1_000, retrySeconds: 2 });
    gate.fault = () => (client.close(), "silence");
    const call = client.call({ method: "GET", path: "/usage", token: "account0" });
    await expect(call).rejects.toMatchObject({ reason: "closed" });
    expect(gate.seen.filter((request) => request === "GET /usage")).toHaveLength(1);
  });

  test("stops when another worker has taken over the job", async () => {
    gate.fault = (_method, path) => {
      if (path === "/jobs/job0/charge") void post("/jobs/job0/heartbeat", "account0", { takeOver: true });
      return null;
    };
    const run = await worker("--steps", "50", "--step-ms", "50");
    expect(run.status).toBe(1);
    expect(run.stderr).toContain("returned 409: Another worker has taken the job over.");
    expect(gate.seen).not.toContain("POST /jobs/job0/settle");
  });

  test("requires a job key and an API key, and says so in one line", async () => {
    expect(await runScript(["scripts/worker.mjs"], env)).toMatchObject({
      status: 2,
      stderr: "worker: --key is required\n",
    });
    expect(await runScript(["scripts/worker.mjs", "--key", "k"], { HOLDFAST_API_KEY: "" })).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/^worker: .*--api-key.*HOLDFAST_API_KEY\n$/),
    });
  });
});
