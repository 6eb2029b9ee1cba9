import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { convexToJson } from "convex/values";
import * as fc from "fast-check";
import { beforeEach, expect, test } from "vitest";
import schema from "../../convex/schema.ts";
import { insertJob } from "../../lib/local-convex/scheduled-jobs.ts";
import { tryAcquireLock } from "../../lib/shared/file-lock.ts";
import { snapshotJson } from "../../scripts/backup/snapshot.ts";
import { BACKEND_ENV } from "../helpers/backend.ts";
import { combinedFunctionsDir } from "../helpers/functions-folder.ts";
import { localBackend } from "../helpers/local-backend.ts";
import { parseSnapshotLine, readSnapshot, type SnapshotRow } from "../helpers/snapshot-reader.ts";
import { runScript } from "../scripts/run-script.ts";

let folder = "";
// Unpack the data of a released version: jobs, clicks, billing events with nanosecond timestamps, and pending
// reminders.
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-export-"));
  execFileSync("tar", ["-xzf", join(import.meta.dirname, "../release/89bf7d2-data.tar.gz"), "-C", folder]);
  return () => rmSync(folder, { recursive: true });
});

const at = (path: string): string => join(folder, path);
const runExport = () => runScript(["scripts/export.ts", "--data-dir", at("data"), "--to", at("out.zip")]);

async function openData() {
  rmSync(at("data/spool"), { recursive: true });
  const { stoppedAtMs: startMs } = JSON.parse(readFileSync(at("recorded.json"), "utf8"));
  const backend = await localBackend({
    functionsDir: combinedFunctionsDir(),
    env: BACKEND_ENV,
    dataFile: at("data/convex.sqlite"),
    startMs,
  });
  await backend.engine.settled();
  backend.engine.stopScheduling();
  return backend;
}

test("a snapshot fits the schema and has every document with its id and values", async () => {
  const cleared: Record<string, object> = {
    runs: { jobId: undefined },
    jobs: { runnerStepId: null },
    reminders: { deliveryId: null },
  };
  const backend = await openData();
  const expected = new Map<string, SnapshotRow[]>();
  for (const table of Object.keys(schema.tables)) {
    const rows = table === "providerTokens" ? [] : await backend.readAll(table);
    expected.set(
      table,
      rows.map((row) => ({ ...row, ...cleared[table] })),
    );
  }
  await backend.close();
  for (const table of ["entries", "inboxEvents", "reminders"]) expect(expected.get(table)).not.toEqual([]);

  expect(await runExport()).toMatchObject({ status: 0, stderr: "" });
  expect(Object.fromEntries(await readSnapshot(at("out.zip")))).toEqual({
    ...Object.fromEntries(expected),
    importedSchedule: expect.arrayContaining([expect.objectContaining({ name: "reminders:deliver" })]),
  });
  expect(statSync(at("out.zip")).mode & 0o077).toBe(0);
  expect((await runExport()).stderr).toContain("already exists");
});

test("data that only an earlier release has opened is exported with its schedule", async () => {
  rmSync(at("data/spool"), { recursive: true });
  expect(await runExport()).toMatchObject({ status: 0, stderr: "" });
  expect((await readSnapshot(at("out.zip"))).get("importedSchedule")).toContainEqual(
    expect.objectContaining({ name: "reminders:deliver" }),
  );
});

test("spooled clicks, an unfinished deletion and a running server each block the export", async () => {
  const refusal = (cause: string) => ({ status: 1, stderr: expect.stringContaining(cause) });
  expect(await runExport()).toMatchObject(refusal("spool"));
  const backend = await openData();
  const { executor, catalog } = backend.engine.runtime;
  await executor.mutation(async (tx) =>
    insertJob(tx, catalog, "tombstone.js:revokeKeys", {}, backend.nowMs()),
  );
  await backend.close();
  expect(await runExport()).toMatchObject(refusal("tombstone:revokeKeys"));
  tryAcquireLock(at("data/supervisor.lock"), { engineUrl: "" });
  expect(await runExport()).toMatchObject(refusal("stop it first"));
  expect(existsSync(at("out.zip"))).toBe(false);
});

test("floats, int64 and text keep their type and value", async () => {
  const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
  const values = fc.array(
    fc.oneof(fc.double(), fc.maxSafeInteger(), int64, fc.json(), fc.constantFrom(-0, 1e20, 1e21)),
  );
  await fc.assert(
    fc.property(values, (list) => {
      expect(parseSnapshotLine(snapshotJson(convexToJson({ list })))).toEqual({ list });
    }),
    { seed: 1 },
  );
});
