import {
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
  closeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createApiClient, callOrThrow } from "../../scripts/support/api-client.ts";
import { startTempStack, type TempStack } from "../../scripts/support/temp/stack.ts";
import { runStack } from "../helpers/running-stack.ts";
import { sizeForRun } from "../helpers/size.ts";
import { recordedReferrers, startClicking } from "../scripts/clicking.ts";
import { runScript } from "../scripts/run-script.ts";

const TIMEOUT_MS = 5 * 60_000;

let folder = "";
let dataDir = "";
let stacks: TempStack[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-backup-"));
  dataDir = join(folder, "data");
  stacks = [];
});
afterEach(async () => {
  await Promise.all(stacks.map((stack) => stack.stop()));
  rmSync(folder, { recursive: true, force: true });
});

async function start(dir: string, ...more: string[]): Promise<TempStack> {
  const stack = await startTempStack(dir, { more });
  stacks.push(stack);
  return stack;
}

const script = (name: "archive" | "backup" | "restore", ...args: string[]) =>
  runScript([`scripts/${name}.ts`, ...args]);

const backUp = (to: string) => script("backup", `--to=${join(folder, to)}`, `--data-dir=${dataDir}`);
const restore = (from: string, to: string, ...more: string[]) =>
  script("restore", `--from=${join(folder, from)}`, `--data-dir=${join(folder, to)}`, ...more);

test(
  "a backup under load has every write acknowledged before it, and the restored stack passes the audit",
  async () => {
    const first = await start(dataDir);
    const client = createApiClient({ url: first.url, connections: 1, timeoutMs: 20_000 });
    const call = (method: "GET" | "POST", path: string, token: string, body?: object) =>
      callOrThrow(client, { method, path, token, ...(body === undefined ? {} : { body }) });
    const { account } = await call("POST", "/accounts", first.operatorKey, { name: "kept", limitUnits: 900 });
    const { secret } = await call("POST", `/accounts/${account.id}/keys`, first.operatorKey, {});
    const { link } = await call("POST", "/links", secret, { target: "https://example.com/" });
    const { job } = await call("POST", "/jobs", secret, { key: "done", kind: "batch", units: 300 });
    await call("POST", `/jobs/${job.id}/settle`, secret, { outcome: "completed", usedUnits: 250 });

    const clicking = startClicking(`${first.url}/${link.code}`, sizeForRun(2, 10));
    while (clicking.answered.length <= 50) await sleep(50);
    const before = [...clicking.answered];
    const made = await backUp("copy");
    expect(made).toMatchObject({ status: 0, stderr: "" });
    expect(made.stdout).toMatch(/ files, [\d.]+ MB from .+ \(running\)/);
    await clicking.stop();
    client.close();
    expect(clicking.answered.length).toBeGreaterThan(before.length);

    // A restore refuses a directory where a stack is running or has run.
    expect((await restore("copy", "data")).stderr).toMatch(/^restore: Holdfast is running /);
    expect(await first.stop()).toBe(0);
    expect((await restore("copy", "data")).stderr).toMatch(/is not empty/);
    expect(await restore("copy", "restored")).toMatchObject({ status: 0, stderr: "" });

    const second = await start(join(folder, "restored"));
    // The server starts serving jobs before it runs the audit, because the audit takes a long time with many customers.
    expect(second.output()).toMatch(
      /warm-up: [1-9]\d* jobs[^]*audit: [1-9]\d* open budgets checked, 0 repaired/,
    );
    const recorded = await recordedReferrers(second.url, secret, before);
    expect(before.filter((referer) => !recorded.includes(referer))).toEqual([]);
    expect(new Set(recorded).size).toBe(recorded.length);
    const again = createApiClient({ url: second.url, connections: 1, timeoutMs: 20_000 });
    const usage = await callOrThrow(again, { method: "GET", path: "/usage", token: secret });
    again.close();
    expect(usage).toMatchObject({ heldUnits: 0, usedUnits: 250 });
    expect(await second.stop()).toBe(0);

    // A stopped stack can also be backed up, and restored over its own directory.
    const stopped = await backUp("later");
    expect(stopped).toMatchObject({ status: 0, stderr: "" });
    expect(stopped.stdout).toContain("(stopped)");
    expect(await restore("later", "data", "--replace")).toMatchObject({ status: 0, stderr: "" });
    expect(readdirSync(dataDir).some((name) => name.startsWith("before-restore-"))).toBe(true);
    expect(statSync(join(dataDir, "operator-key")).mode & 0o077).toBe(0);
    const third = await start(dataDir);
    const all = await recordedReferrers(third.url, secret, clicking.answered);
    expect(clicking.answered.filter((referer) => !all.includes(referer))).toEqual([]);
  },
  TIMEOUT_MS,
);

test("damaged pages fail the backup of a database that is too large to check at start", async () => {
  await (await start(dataDir, "--api-only")).stop();
  const database = join(dataDir, "convex.sqlite");
  const db = new Database(database);
  db.exec("PRAGMA journal_mode = OFF; CREATE TABLE large (x); INSERT INTO large VALUES (zeroblob(270e6))");
  db.close();
  const file = openSync(database, "r+");
  writeSync(file, Buffer.alloc(8_192, 0xa5), 0, 8_192, 100e6);
  closeSync(file);

  const running = await start(dataDir, "--api-only");
  const refusal = { status: 1, stderr: expect.stringContaining(`backup: ${database} is damaged`) };
  expect(await backUp("copy")).toMatchObject(refusal);
  await running.stop();
  expect(await backUp("copy")).toMatchObject(refusal);
  expect(readdirSync(folder)).toEqual(["data"]);
}, 120_000);

test("a backup has the archive's files, and fails if they are missing", async () => {
  const { url } = await start(dataDir, "--api-only");
  const archive = join(folder, "archive");
  const run = await script(
    "archive",
    `--to=${archive}`,
    "--keep-days=40",
    `--data-dir=${dataDir}`,
    `--url=${url}`,
  );
  expect(run).toMatchObject({ status: 0 });
  writeFileSync(join(archive, "2026-01-01.ndjson.gz"), "day");
  expect(await backUp("whole")).toMatchObject({ status: 0 });
  expect(readdirSync(join(folder, "whole/archive"))).toEqual(["2026-01-01.ndjson.gz"]);

  rmSync(archive, { recursive: true });
  expect(await backUp("partial")).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("--no-archive"),
  });
  expect(await restore("partial", "restored")).toMatchObject({ status: 0 });
  const bare = await script(
    "backup",
    `--to=${join(folder, "bare")}`,
    `--data-dir=${dataDir}`,
    "--no-archive",
  );
  expect(bare).toMatchObject({ status: 0 });
}, 120_000);

test("a start refuses an emptied or deleted database, and a restore brings it back", async () => {
  await (await start(dataDir, "--api-only")).stop();
  await backUp("copy");
  const database = join(dataDir, "convex.sqlite");
  truncateSync(database);
  await expect(start(dataDir, "--api-only")).rejects.toThrow(/is empty.*holdfast restore.*start afresh/);
  rmSync(database);
  expect(await backUp("other")).toMatchObject({ status: 1, stderr: expect.stringContaining("is missing") });
  // Remove the engine's flush marker, to simulate a data directory from an earlier release that did not write one.
  rmSync(join(dataDir, "convex.flushed"));
  await expect(start(dataDir, "--api-only")).rejects.toThrow(/is missing.*holdfast restore.*start afresh/);
  expect(await restore("copy", "data", "--replace")).toMatchObject({ status: 0 });

  // The supervisor also does not restart the engine after all of the engine's files were deleted.
  const stack = await runStack(dataDir, ["--api-only"]);
  for (const name of readdirSync(dataDir)) rmSync(join(dataDir, name), { recursive: true, force: true });
  process.kill(stack.pids("local-convex")[0]!, "SIGKILL");
  expect(await stack.ended).toBe(1);
  expect(readdirSync(dataDir)).not.toContain("convex.sqlite");
}, 120_000);

test("a modified or invalid backup is refused before anything is changed", async () => {
  await (await start(dataDir)).stop();
  await backUp("copy");
  const file = openSync(join(folder, "copy", "convex.sqlite"), "r+");
  writeSync(file, Buffer.from("?"), 0, 1, 5_000);
  closeSync(file);
  const changed = await restore("copy", "restored");
  expect(changed.status).toBe(1);
  expect(changed.stderr).toMatch(/^restore: .+convex\.sqlite has been changed or damaged\n$/);
  expect((await restore("data", "restored")).stderr).toMatch(/manifest\.json is missing\n$/);
  expect((await backUp("copy")).stderr).toMatch(/already exists/);
  expect((await script("backup", "--to=x", `--data-dir=${folder}`)).stderr).toMatch(
    /not a Holdfast data directory/,
  );
  const inAFile = await backUp("copy/manifest.json/x");
  expect(inAFile.stderr).toMatch(/^backup: cannot create .+\/x: .+ \(ENOTDIR\)\n$/);
  expect(readdirSync(folder).toSorted()).toEqual(["copy", "data"]);
}, 120_000);
