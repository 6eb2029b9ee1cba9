import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { DAY_MS } from "../../lib/shared/durations.ts";
import { tryAcquireLock } from "../../lib/shared/file-lock.ts";
import { openBackupSources } from "../../scripts/backup/sources.ts";
import {
  restoreStagingPath,
  deleteRestoreStaging,
  moveStagedFilesIntoPlace,
  isRestoreIncomplete,
} from "../../scripts/backup/replace-data.ts";
import { hasReplicaTools } from "../helpers/replica.ts";
import { unpack } from "../release/releases.ts";
import { runScript } from "../scripts/run-script.ts";

/** The timeout is long because the tests start real processes, which is slow on a busy machine. */
const TIMEOUT_MS = 2 * 60_000;
const SPOOL_ID = "ab".repeat(16);

let folder = "";
let dataDir = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-restore-"));
  dataDir = join(folder, "data");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Creates a data directory without databases, containing the given text files. */
function write(place: string, files: Readonly<Record<string, string>>): void {
  mkdirSync(join(place, "spool"), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(place, name), text);
}

const script = (name: "backup" | "restore", ...args: string[]) =>
  runScript([`scripts/${name}.ts`, `--data-dir=${dataDir}`, ...args]);

async function backUp(files: Readonly<Record<string, string>>): Promise<string> {
  write(dataDir, files);
  const copy = join(folder, "copy");
  expect(await script("backup", `--to=${copy}`)).toMatchObject({ status: 0, stderr: "" });
  return copy;
}

describe("a restore", () => {
  test(
    "restores every spool file, and moves existing contents aside",
    async () => {
      const clicks = {
        [`spool/${SPOOL_ID}.00000001.clicks`]: "waits",
        [`spool/${SPOOL_ID}.00000002.damaged`]: "unreadable",
        [`spool/${SPOOL_ID}.refused`]: "refused",
      };
      const copy = await backUp({ "server-secret": "old", ...clicks });
      rmSync(dataDir, { recursive: true });
      // Add `lost+found`, which exists when the data directory is the root of a dedicated volume.
      mkdirSync(join(dataDir, "lost+found"), { recursive: true });
      expect(await script("restore", `--from=${copy}`)).toMatchObject({ status: 0, stderr: "" });
      expect(readdirSync(dataDir).toSorted()).toEqual([
        "last-backup",
        "lost+found",
        "restored-at",
        "server-secret",
        "spool",
      ]);
      for (const [name, text] of Object.entries(clicks)) {
        expect(readFileSync(join(dataDir, name), "utf8")).toBe(text);
      }

      writeFileSync(join(dataDir, "server-secret"), "new");
      expect((await script("restore", `--from=${copy}`)).stderr).toMatch(
        /^restore: .+ is not empty; [^\n]+\n$/,
      );
      expect(await script("restore", `--from=${copy}`, "--replace")).toMatchObject({ status: 0, stderr: "" });
      const [aside = ""] = readdirSync(dataDir).filter((name) => name.startsWith("before-restore-"));
      expect(readFileSync(join(dataDir, aside, "server-secret"), "utf8")).toBe("new");
      expect(readFileSync(join(dataDir, "server-secret"), "utf8")).toBe("old");
    },
    TIMEOUT_MS,
  );

  test(
    "that fills the disk prints a one-line error, and leaves no change or secret behind",
    async () => {
      write(dataDir, { "server-secret": "old", "clock.json": "" });
      truncateSync(join(dataDir, "clock.json"), 8 * 1024 * 1024);
      const copy = await backUp({});
      writeFileSync(join(dataDir, "server-secret"), "new");
      const before = readdirSync(dataDir);
      // The file size limit makes a write fail, as a full disk would.
      const limited = ["-c", 'ulimit -f 2000; exec "$0" "$@"', process.execPath];
      const options = [`--data-dir=${dataDir}`, `--from=${copy}`, "--replace"];
      const run = spawnSync("sh", [...limited, "scripts/restore.ts", ...options], { encoding: "utf8" });
      expect(run.stderr).toMatch(new RegExp(`^restore: .*${dataDir}: .*EFBIG.*\n$`));
      expect(run.status).toBe(1);
      expect(readdirSync(dataDir)).toEqual(before);
      expect(readFileSync(join(dataDir, "server-secret"), "utf8")).toBe("new");
    },
    TIMEOUT_MS,
  );
});

describe("the time of the last backup, after a restore", { timeout: TIMEOUT_MS }, () => {
  const MADE_AT_MS = Date.parse("2026-01-26T03:00:00Z");
  const lastBackupMs = (): number => statSync(join(dataDir, "last-backup")).mtimeMs;

  /** Leaves an empty directory for null, and otherwise an installation, with a last backup if `atMs` is a time. */
  function prepareDirectory(atMs: number | "never" | null): void {
    rmSync(dataDir, { recursive: true, force: true });
    if (atMs !== null) write(dataDir, { "server-secret": "new", "convex.sqlite": "" });
    if (typeof atMs !== "number") return;
    write(dataDir, { "last-backup": "" });
    utimesSync(join(dataDir, "last-backup"), new Date(atMs), new Date(atMs));
  }

  test.each([
    ["an empty directory", null, MADE_AT_MS],
    ["a directory that was never backed up", "never", MADE_AT_MS],
    ["a directory with an earlier backup", MADE_AT_MS - DAY_MS, MADE_AT_MS],
    ["a directory with a later backup", MADE_AT_MS + DAY_MS, MADE_AT_MS + DAY_MS],
  ] as const)("of a backup into %s, is that of the newest known backup", async (_, beforeMs, expectedMs) => {
    const copy = await backUp({ "server-secret": "old" });
    const manifest = JSON.parse(readFileSync(join(copy, "manifest.json"), "utf8"));
    writeFileSync(join(copy, "manifest.json"), JSON.stringify({ ...manifest, madeAt: new Date(MADE_AT_MS) }));
    prepareDirectory(beforeMs);
    expect(await script("restore", `--from=${copy}`, "--replace")).toMatchObject({ status: 0, stderr: "" });
    expect(lastBackupMs()).toBe(expectedMs);
  });

  test.skipIf(!hasReplicaTools).each([
    ["an empty directory", null],
    ["a directory that was never backed up", "never"],
    ["a directory with a backup", MADE_AT_MS],
  ] as const)("of a replica into %s, is the known time or else the restore's", async (_, beforeMs) => {
    const database = join(unpack("148021f2-data.tar.gz"), "backup/convex.sqlite");
    const url = `file://${folder}/replica`;
    execFileSync("litestream", ["replicate", "-once", database, url]);
    prepareDirectory(beforeMs);
    expect(await script("restore", `--replica-url=${url}`, "--replace")).toMatchObject({
      status: 0,
      stderr: "",
    });
    const restoredAtMs = Date.parse(readFileSync(join(dataDir, "restored-at"), "utf8").trim());
    expect(Math.round(lastBackupMs())).toBe(typeof beforeMs === "number" ? beforeMs : restoredAtMs);
  });
});

test("a backup or a restore is refused while another is running, because it would miss the databases", async () => {
  write(dataDir, { "server-secret": "old" });
  tryAcquireLock(join(dataDir, "supervisor.lock"));
  expect(() => openBackupSources(dataDir)).toThrow(`is being copied or restored by process ${process.pid}`);
  const second = await script("restore", `--from=${folder}`);
  expect(second.stderr).toContain(`is being copied or restored by process ${process.pid}`);
});

test(
  "a start after an interrupted restore does not create a new installation",
  async () => {
    write(restoreStagingPath(dataDir), { "server-secret": "old" });
    const run = await runScript(["scripts/start.ts", `--data-dir=${dataDir}`], {
      CONVEX_URL: "",
      KINDE_ISSUER_URL: "",
    });
    expect(run.stderr).toBe(
      `holdfast: a restore into ${dataDir} was interrupted; run it again with --replace\n`,
    );
    expect(readdirSync(dataDir)).toEqual(["restore.part"]);
  },
  TIMEOUT_MS,
);

test("the next start removes the partial copy of an interrupted restore, and says so", () => {
  write(dataDir, { "server-secret": "new" });
  write(restoreStagingPath(dataDir), { "server-secret": "old" });
  expect(isRestoreIncomplete(dataDir)).toBe(false);
  expect(deleteRestoreStaging(dataDir)).toBe(true);
  expect(existsSync(restoreStagingPath(dataDir))).toBe(false);
  expect(readFileSync(join(dataDir, "server-secret"), "utf8")).toBe("new");
  expect(deleteRestoreStaging(dataDir)).toBe(false);
});

describe("swapping a directory's contents", () => {
  const contents = () => readdirSync(dataDir).toSorted();

  test("changes nothing if it cannot be completed", () => {
    write(dataDir, { "server-secret": "new", "clock.json": "new" });
    write(restoreStagingPath(dataDir), { "server-secret": "old" });
    // Make the swap fail: the restored `lost+found` folder cannot be renamed over a non-empty folder of that name.
    write(join(dataDir, "lost+found"), {});
    mkdirSync(join(restoreStagingPath(dataDir), "lost+found"));
    const before = contents();
    expect(() => moveStagedFilesIntoPlace(dataDir, "before-restore-1")).toThrow(/ENOTEMPTY/);
    expect(contents()).toEqual(before);
    expect(readFileSync(join(dataDir, "server-secret"), "utf8")).toBe("new");
    expect(isRestoreIncomplete(dataDir)).toBe(false);
  });

  test("keeps the lock in place, so that no server can start meanwhile", () => {
    write(dataDir, { "server-secret": "new" });
    tryAcquireLock(join(dataDir, "supervisor.lock"));
    write(restoreStagingPath(dataDir), { "server-secret": "old" });
    moveStagedFilesIntoPlace(dataDir, "before-restore-1");
    expect(tryAcquireLock(join(dataDir, "supervisor.lock")).kind).toBe("held");
    expect(existsSync(join(dataDir, "before-restore-1", "supervisor.lock"))).toBe(false);
  });
});
