import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { callLitestream } from "../../lib/local-convex/litestream-control.ts";
import { prepareReplica } from "../../scripts/backup/replica.ts";
import { parseScrape } from "../helpers/prometheus.ts";
import { hasReplicaTools, S3_ENV, startBucket } from "../helpers/replica.ts";
import { type RunningStack, runStack, tempFolder } from "../helpers/running-stack.ts";
import { sizeForRun } from "../helpers/size.ts";
import { runScript } from "../scripts/run-script.ts";

const TIMEOUT_MS = 5 * 60_000;
const BATCH = 20;
const RETRY_FOR_MS = 30_000;

const start = (dataDir: string, url: string, env = {}) =>
  runStack(dataDir, ["--api-only", "--replica-url", url], { ...S3_ENV, ...env });
const script = (name: string, ...args: string[]) =>
  runScript(["--", `scripts/${name}.ts`, ...args], {
    AWS_CA_BUNDLE: "",
    AWS_EC2_METADATA_DISABLED: "true",
  });
const metric = async (stack: RunningStack, name: string) =>
  parseScrape(await stack.scrape())[`holdfast_${name}`];
const restarts = (stack: RunningStack, name: string) =>
  metric(stack, `process_restarts_total{process="${name}"}`);

function restore(dataDir: string, url: string, ...more: string[]) {
  const file = join(tempFolder(), "s3.env");
  writeFileSync(
    file,
    Object.entries(S3_ENV)
      .map((pair) => `${pair.join("=")}\n`)
      .join(""),
  );
  return script("restore", "--data-dir", dataDir, "--replica-url", url, "--env-file", file, ...more);
}

async function call(stack: RunningStack, key: string, path: string, body?: object) {
  const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
  const response = await fetch(`${stack.url}/api/v1${path}`, {
    headers,
    ...(body && { method: "POST", body: JSON.stringify(body) }),
  });
  if (!response.ok) throw Object.assign(new Error(await response.text()), { status: response.status });
  return await response.json();
}

/**
 * Records events of one unit until it is stopped, and notes when each batch was acknowledged. Like the SDK, it sends a
 * batch again after a 503, which a frozen Litestream or a busy machine can cause by delaying writes for two seconds.
 */
async function startLoad(stack: RunningStack, pauseMs = 0) {
  const { account } = await call(stack, stack.operatorKey, "/accounts", {
    name: "Load",
    limitUnits: 1e9,
    jobsPerMinute: 1e7,
  });
  const { secret } = await call(stack, stack.operatorKey, `/accounts/${account.id}/keys`, {});
  const acknowledged: { atMs: number; events: object[] }[] = [];
  const failures: unknown[] = [];
  const stopped = new AbortController();
  const record = (events: object[], untilMs = Date.now() + RETRY_FOR_MS): Promise<unknown> =>
    call(stack, secret, "/usage/events", { events }).catch(async (error) => {
      if (error.status !== 503 || Date.now() > untilMs) throw error;
      await sleep(100);
      return await record(events, untilMs);
    });
  const lanes = Array.from({ length: 4 }, async () => {
    while (!stopped.signal.aborted && failures.length === 0) {
      const events = Array.from({ length: BATCH }, () => ({ key: randomUUID(), units: 1 }));
      await record(events).then(
        () => acknowledged.push({ atMs: Date.now(), events }),
        (error: unknown) => failures.push(error),
      );
      await sleep(pauseMs);
    }
  });
  return {
    secret,
    acknowledged,
    failures,
    async goesOn(batches: number) {
      const target = acknowledged.length + batches;
      const hasEnded = () => acknowledged.length >= target || failures.length > 0;
      await expect.poll(hasEnded, { timeout: 90_000 }).toBe(true);
      if (failures.length > 0) throw new Error(`${inspect(failures)}\n${stack.output()}`);
    },
    async stop() {
      stopped.abort();
      await Promise.all(lanes);
    },
  };
}

async function waitForUpload(dataDir: string): Promise<void> {
  const { socket, dbs } = JSON.parse(readFileSync(join(dataDir, "litestream/config.yml"), "utf8"));
  const request = { body: { path: dbs[0].path, wait: true, timeout: 30 }, timeoutMs: 30_000 };
  await expect.poll(() => callLitestream(socket.path, "/sync", request), { timeout: 90_000 }).not.toBeNull();
}

const logSalt = (dataDir: string) => readFileSync(join(dataDir, "convex.sqlite-wal")).readUInt32BE(16);

/**
 * Writes from at most this many milliseconds before the data directory is lost may be missing from the replica. The
 * real lag depends on the machine's load, so only `npm run test:long` checks this limit. In the short run it is null,
 * and the test waits for an upload instead.
 */
const LOST_MS_MAX = sizeForRun(null, 5_000);

test.skipIf(!hasReplicaTools)(
  `after the data directory is lost under load, the replica lacks ${sizeForRun("no write from before its last upload", "at most the last five seconds")}`,
  async () => {
    const { url } = await startBucket();
    const dataDir = join(tempFolder(), "data");
    const first = await start(dataDir, url);
    const load = await startLoad(first);
    const [startedAtMs, salt] = [Date.now(), logSalt(dataDir)];
    // Keep the load running until SQLite has reset its write-ahead log three times. A reset is the moment at which the
    // replica could miss commits. The salt in the log's header increases by one at each reset.
    while (logSalt(dataDir) < salt + 3 || Date.now() < startedAtMs + 3 * (LOST_MS_MAX ?? 0))
      await load.goesOn(20);
    const loadedAtMs = Date.now();
    if (LOST_MS_MAX === null) await waitForUpload(dataDir);

    const pids = [first.pid, ...first.pids()];
    const lostAtMs = Date.now();
    // A child exits by itself once its parent is gone, so the parent is frozen, and killed last.
    process.kill(first.pid, "SIGSTOP");
    for (const pid of pids.toReversed()) process.kill(pid, "SIGKILL");
    await load.stop();
    rmSync(dataDir, { recursive: true, maxRetries: 5 });

    await expect(start(dataDir, url)).rejects.toThrow(/already has data.*holdfast restore --replica-url/);
    expect(["convex.sqlite", "operator-key"].filter((name) => existsSync(join(dataDir, name)))).toEqual([]);
    expect(await restore(dataDir, url)).toMatchObject({ status: 0, stderr: "" });
    // The restore records its time in the `restored-at` file, which pauses reporting to Stripe meters.
    expect(Date.parse(readFileSync(join(dataDir, "restored-at"), "utf8").trim())).toBeGreaterThan(lostAtMs);

    const second = await start(dataDir, url);
    const { usedUnits } = await call(second, load.secret, "/usage");
    const keptBeforeMs = LOST_MS_MAX === null ? loadedAtMs : lostAtMs - LOST_MS_MAX;
    const older = load.acknowledged.filter(({ atMs }) => atMs < keptBeforeMs).flatMap(({ events }) => events);
    expect(older.length).toBeGreaterThan(0);
    for (let from = 0; from < older.length; from += 100)
      await call(second, load.secret, "/usage/events", { events: older.slice(from, from + 100) });
    await call(second, load.secret, "/usage/events", { events: [{ key: "after", units: 1 }] });
    expect(await call(second, load.secret, "/usage")).toMatchObject({ usedUnits: usedUnits + 1 });

    // The restored server keeps writing to the same replica, and a graceful stop uploads every write.
    expect(await second.stop()).toBe(0);
    expect(await restore(dataDir, url)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("--replace"),
    });
    expect(await restore(dataDir, url, "--replace")).toMatchObject({ status: 0, stderr: "" });
    const third = await start(dataDir, url);
    expect(third.operatorKey).toBe(second.operatorKey);
    expect(await call(third, load.secret, "/usage")).toMatchObject({ usedUnits: usedUnits + 1 });
  },
  TIMEOUT_MS,
);

test.skipIf(!hasReplicaTools)(
  "requests and backups continue while Litestream is killed or frozen or the bucket is unresponsive, and the replica catches up",
  async () => {
    const { url, server } = await startBucket();
    const dataDir = join(tempFolder(), "data");
    const stack = await start(dataDir, url);
    // This test mostly waits for timers, so only the long run spends the CPU time for a load at full speed.
    const load = await startLoad(stack, sizeForRun(100, 0));
    for (const [count, signal] of (["SIGKILL", "SIGSTOP"] as const).entries()) {
      await load.goesOn(100);
      process.kill(stack.pids("litestream replicate")[0]!, signal);
      await expect
        .poll(() => restarts(stack, "litestream"), { timeout: 60_000, interval: 500 })
        .toBe(count + 1);
    }
    await expect
      .poll(() => metric(stack, "replica_lag_seconds"), { timeout: 60_000, interval: 500 })
      .toBeLessThan(5);
    server.kill("SIGSTOP");
    expect(await script("backup", "--data-dir", dataDir, "--to", join(tempFolder(), "copy"))).toMatchObject({
      status: 0,
    });
    await expect.poll(() => metric(stack, "replica_lag_seconds"), { interval: 500 }).toBeGreaterThan(6);
    await load.goesOn(20);
    server.kill("SIGCONT");
    await load.stop();
    await expect
      .poll(() => metric(stack, "replica_lag_seconds"), { timeout: 60_000, interval: 500 })
      .toBeLessThan(5);
    expect({ failures: load.failures, restarts: await restarts(stack, "local-convex") }).toEqual({
      failures: [],
      restarts: 0,
    });

    await stack.stop();
    const copy = join(tempFolder(), "data");
    expect(await restore(copy, url)).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("Copy operator-key"),
    });
    const restored = await runStack(copy, ["--api-only"]);
    expect(restored.output()).toContain("--replica-url");
    expect(await call(restored, load.secret, "/usage")).toMatchObject({
      usedUnits: BATCH * load.acknowledged.length,
    });
  },
  TIMEOUT_MS,
);

test.skipIf(!hasReplicaTools)(
  "no database is created unless the replica is known to be empty",
  async () => {
    const { url } = await startBucket();
    const dataDir = join(tempFolder(), "data");
    const cases: [url: string, env: object, says: RegExp][] = [
      [
        url,
        { AWS_SECRET_ACCESS_KEY: "wrong" },
        /cannot verify that the replica s3:\/\/bucket\/holdfast is empty.*403/,
      ],
      [`file://${dataDir}/unmounted`, {}, /the folder does not exist/],
      [url, { PATH: tempFolder() }, /needs litestream on PATH; install/],
      ["file:///mnt/my replica", {}, /without spaces/],
      ["bucket/holdfast", {}, /must be a Litestream URL/],
    ];
    for (const [replicaUrl, env, says] of cases)
      await expect(start(dataDir, replicaUrl, env)).rejects.toThrow(says);
    expect(await restore(dataDir, url)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("cannot restore from"),
    });
    expect(readdirSync(dataDir).filter((name) => name.startsWith("convex"))).toEqual([]);
  },
  TIMEOUT_MS,
);

test.skipIf(!hasReplicaTools)(
  "Litestream ends with a killed supervisor, no secret is replicated, and another database cannot take the replica",
  async () => {
    const replica = tempFolder();
    const url = pathToFileURL(replica).href;
    // Use a data directory whose path is too long to hold a Unix socket.
    const dataDir = join(tempFolder(), "d".repeat(100));
    const stack = await start(dataDir, url);
    await expect.poll(() => readdirSync(replica)).toEqual(["ltx"]);
    const [litestream] = stack.pids("litestream replicate");
    process.kill(stack.pid, "SIGKILL");
    await expect
      .poll(() => spawnSync("ps", ["-o", "stat=", "-p", String(litestream)], { encoding: "utf8" }).stdout)
      .toMatch(/^Z|^$/);

    expect(await restore(dataDir, url, "--replace")).toMatchObject({ status: 0 });
    const database = readFileSync(join(dataDir, "convex.sqlite"), "latin1");
    for (const secret of ["operator-key", "server-secret"])
      expect(database.includes(readFileSync(join(dataDir, secret), "utf8").trim())).toBe(false);
    rmSync(join(dataDir, "litestream"), { recursive: true });
    await expect(start(dataDir, url)).rejects.toThrow(/already has data, which this database would replace/);
  },
  TIMEOUT_MS,
);

test.skipIf(!hasReplicaTools)(
  "Litestream writes its errors to stderr, which is logged at the error level",
  async () => {
    const dataDir = tempFolder();
    const { configFile } = await prepareReplica(dataDir, pathToFileURL(tempFolder()).href, true);
    writeFileSync(join(dataDir, "convex.sqlite"), "not a database".repeat(100));
    const child = spawn("litestream", ["replicate", "-config", configFile]);
    const ended = once(child, "close");
    onTestFinished(async () => {
      child.kill("SIGKILL");
      await ended;
    });
    const streams = (["stdout", "stderr"] as const).map((name) => once(child[name], "data").then(() => name));
    expect(await Promise.race(streams)).toBe("stderr");
  },
);

test.skipIf(!hasReplicaTools)(
  "a stop waits for the last uploads, and fails if they do not finish",
  async () => {
    const { url, server } = await startBucket();
    const [dataDir, copy] = [tempFolder(), tempFolder()];
    const writeAndStop = async (drainSeconds: number, outageMs: number): Promise<number | null> => {
      const stack = await runStack(
        dataDir,
        ["--api-only", "--replica-url", url, `--drain-seconds=${drainSeconds}`],
        S3_ENV,
      );
      server.kill("SIGSTOP");
      await stack.operator("/accounts", { name: "last", limitUnits: 1 });
      await Promise.race([stack.stop(), sleep(outageMs, undefined, { ref: false })]);
      server.kill("SIGCONT");
      return await stack.ended;
    };
    expect(await writeAndStop(0, TIMEOUT_MS)).toBe(1);
    // This outage lasts longer than the time that Litestream gets to exit after SIGTERM.
    expect(await writeAndStop(120, 8_000)).toBe(0);
    expect(await restore(copy, url)).toMatchObject({ status: 0 });
    const { json } = await (await runStack(copy, ["--api-only"])).operator("/accounts");
    expect(json.accounts).toMatchObject([{ name: "last" }, { name: "last" }]);
  },
  TIMEOUT_MS,
);
