import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { callLitestream } from "../../lib/local-convex/litestream-control.ts";
import { downloadReplica } from "../../scripts/backup/replica.ts";
import { freePorts } from "../../scripts/support/temp/stack.ts";
import { hasReplicaTools } from "../helpers/replica.ts";
import { type RunningStack, runStack, tempFolder } from "../helpers/running-stack.ts";

const SLOW = { timeout: 300_000 };
const PATIENT = { timeout: 90_000 };

test("the server keeps serving after the reader of its log ends", SLOW, async () => {
  const { port, convexPort } = await freePorts();
  const flags = [`--port=${port}`, `--convex-port=${convexPort}`, `--data-dir=${tempFolder()}`];
  const server = spawn(
    process.execPath,
    ["scripts/holdfast.mjs", "start", "--api-only", "--exit-with-parent", ...flags],
    { env: { ...process.env, CONVEX_URL: "", KINDE_ISSUER_URL: "" } },
  );
  const ended = once(server, "exit");
  onTestFinished(async () => {
    server.stdin.end();
    await ended;
  });
  server.stdout.destroy();
  server.stderr.destroy();
  const health = () =>
    fetch(`http://127.0.0.1:${port}/api/health`).then(
      ({ status }) => status,
      () => server.exitCode,
    );
  // Every line of the start has failed to be written by the time that the server is healthy.
  await expect.poll(health, PATIENT).toBeOneOf([200, 0, 1]);
  expect(await health()).toBe(200);
  server.kill("SIGTERM");
  expect(await ended).toEqual([0, null]);
});

test("--handover says when it starts an empty database, and when no server was running", SLOW, async () => {
  const dataDir = join(tempFolder(), "mistyped");
  const linesOfStart = async (): Promise<unknown[]> => {
    const stack = await runStack(dataDir, ["--api-only", "--handover"]);
    await stack.stop();
    const lines = stack.output().split("\n");
    return lines.filter((line) => line.includes("--handover")).map((line) => JSON.parse(line));
  };
  expect(await linesOfStart()).toMatchObject([
    { level: "error", message: expect.stringMatching(/mistyped.*empty database.*--data-dir/) },
  ]);
  expect(await linesOfStart()).toMatchObject([
    { level: "info", message: expect.stringMatching(/no server.*mistyped/) },
  ]);
});

function withReplica() {
  const [dataDir, url] = [tempFolder(), `file://${tempFolder()}`];
  const start = (env = {}) => runStack(dataDir, ["--api-only", `--replica-url=${url}`], env);
  return {
    dataDir,
    start,
    waitForUpload: async (): Promise<void> => {
      const { socket, dbs } = JSON.parse(readFileSync(join(dataDir, "litestream/config.yml"), "utf8"));
      const request = { body: { path: dbs[0].path, wait: true, timeout: 30 }, timeoutMs: 30_000 };
      await expect.poll(() => callLitestream(socket.path, "/sync", request), PATIENT).not.toBeNull();
    },
    replicatedAccounts: async (): Promise<string[]> => {
      const copy = tempFolder();
      await downloadReplica(url, copy);
      const { json } = await (await runStack(copy, ["--api-only", "--offline"])).operator("/accounts");
      return json.accounts.map(({ name }: { name: string }) => name).toSorted();
    },
  };
}

async function addAccount(stack: RunningStack, name: string): Promise<void> {
  expect(await stack.operator("/accounts", { name, limitUnits: 1 })).toMatchObject({ status: 201 });
}

test.skipIf(!hasReplicaTools)(
  "a stop while any part is waiting to restart exits with 0, and the replica has every write",
  SLOW,
  async () => {
    const { start, replicatedAccounts } = withReplica();
    // This module makes the supervisor stop itself as it reports the crash, which is before the restart.
    const stopAtCrash = join(tempFolder(), "stop-at-crash.cjs");
    writeFileSync(
      stopAtCrash,
      `const { error } = console;
      console.error = (...parts) => {
        error(...parts);
        if (String(parts[0]).includes("; restarting in")) process.emit("SIGTERM", "SIGTERM");
      };`,
    );
    const parts = { engine: "--data-file", litestream: "litestream replicate", web: "--hostname" };
    for (const [name, argument] of Object.entries(parts)) {
      const stack = await start({ NODE_OPTIONS: `--require "${stopAtCrash}"` });
      await addAccount(stack, name);
      process.kill(stack.pids(argument)[0]!, "SIGKILL");
      expect.soft(await stack.ended, `${name}\n${stack.output()}`).toBe(0);
    }
    expect(await replicatedAccounts()).toEqual(Object.keys(parts));
  },
);

test.skipIf(!hasReplicaTools)(
  "replication resumes after Litestream's local files are damaged",
  SLOW,
  async () => {
    const { dataDir, start, waitForUpload, replicatedAccounts } = withReplica();
    const folder = join(dataDir, "litestream/state/ltx/0");
    const newest = (): string =>
      join(
        folder,
        readdirSync(folder)
          .filter((name) => name.endsWith(".ltx"))
          .toSorted()
          .at(-1)!,
      );

    const first = await start();
    await addAccount(first, "a");
    await waitForUpload();
    const crashed = [first.pid, ...first.pids()];
    for (const pid of crashed) process.kill(pid, "SIGSTOP");
    truncateSync(newest());
    for (const pid of crashed) process.kill(pid, "SIGKILL");
    await first.ended;

    const second = await start();
    await addAccount(second, "b");
    await waitForUpload();
    // This time only Litestream crashes.
    const [litestream] = second.pids("litestream replicate");
    const [engine] = second.pids("--data-file");
    process.kill(litestream!, "SIGSTOP");
    truncateSync(newest(), 120);
    process.kill(litestream!, "SIGKILL");
    await expect.poll(() => second.pids("--data-file"), PATIENT).not.toContain(engine);
    await waitForUpload();
    await expect.poll(async () => (await second.operator("/accounts")).status, PATIENT).toBe(200);
    await addAccount(second, "c");
    expect(await second.stop()).toBe(0);
    expect(await replicatedAccounts()).toEqual(["a", "b", "c"]);
  },
);
