import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Storage as EmulatorStorage } from "../../lib/emulators/kinde/storage.ts";
import { Storage as EngineStorage } from "../../lib/local-convex/storage.ts";
import { openDataDir } from "../../scripts/stack/data-dir.ts";
import { runScript } from "../scripts/run-script.ts";

const START = join(import.meta.dirname, "../../scripts/start.ts");

let root = "";
let dataDir = "";
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "holdfast-data-"));
  dataDir = join(root, "data");
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const modeOf = (path: string) => (statSync(path).mode & 0o777).toString(8);
const open = (path: string) => {
  writeFileSync(path, "x");
  chmodSync(path, 0o644);
};

describe("an unusable data directory causes a one-line error with the path, the reason and the option", () => {
  test.each([
    ["EROFS", "read-only"],
    ["EACCES", "permission"],
    ["EPERM", "another user"],
    ["ENOSPC", "full"],
    ["EDQUOT", "quota"],
    ["EIO", "I/O"],
  ])("%s", (code, reason) => {
    const fail = () => {
      throw Object.assign(new Error(`${code}: made by the test`), { code });
    };
    const words = new RegExp(
      `^cannot use the data directory ${dataDir}: .*${reason}.* \\(${code}\\); .*--data-dir$`,
    );
    expect(() => openDataDir(dataDir, fail)).toThrow(words);
    expect(readdirSync(dataDir)).toEqual([]);
  });

  test.each(["", "/below"])("npm start on a file%s", async (below) => {
    const path = join(root, "file");
    writeFileSync(path, "");
    const ended = await runScript([START, "--data-dir", `${path}${below}`]);
    expect(ended.status).toBe(1);
    expect(ended.stderr).toBe(
      `holdfast: cannot use the data directory ${path}${below}: the path is not a directory (${below === "" ? "EEXIST" : "ENOTDIR"}); fix this, or choose another with --data-dir\n`,
    );
  });
});

describe("other users cannot read the stored data", () => {
  test("a start restricts the permissions of an existing data directory, its files and its spool", () => {
    mkdirSync(join(dataDir, "spool"), { recursive: true });
    mkdirSync(join(dataDir, "before-restore-1"));
    const files = [
      "server-secret",
      "convex.sqlite",
      "convex.sqlite-wal",
      "convex.sqlite-shm",
      "kinde.sqlite",
    ];
    const inSpool = ["spool/00.00000001.clicks", "spool/00.refused"];
    for (const name of [...files, ...inSpool]) open(join(dataDir, name));
    chmodSync(dataDir, 0o755);
    chmodSync(join(dataDir, "spool"), 0o755);
    openDataDir(dataDir);
    expect([modeOf(dataDir), modeOf(join(dataDir, "spool"))]).toEqual(["700", "700"]);
    const modes = [...files, ...inSpool].map((name) => modeOf(join(dataDir, name)));
    expect(new Set(modes)).toEqual(new Set(["600"]));
  });

  test("an empty directory is restricted to its owner", () => {
    mkdirSync(dataDir, { mode: 0o755 });
    openDataDir(dataDir);
    expect(modeOf(dataDir)).toBe("700");
  });

  test("unrelated files, symlink targets and a directory with other contents keep their permissions", () => {
    mkdirSync(dataDir, { mode: 0o755 });
    chmodSync(dataDir, 0o755);
    open(join(dataDir, "notes.txt"));
    // Simulate a file that an earlier start of Holdfast left behind.
    open(join(dataDir, "server-secret"));
    open(join(root, "elsewhere"));
    symlinkSync(join(root, "elsewhere"), join(dataDir, "kinde.sqlite"));
    openDataDir(dataDir);
    expect(modeOf(dataDir)).toBe("755");
    expect(modeOf(join(dataDir, "notes.txt"))).toBe("644");
    expect(modeOf(join(root, "elsewhere"))).toBe("644");
  });

  test.each([
    ["engine", (file: string) => EngineStorage.open(file)],
    ["emulator", (file: string) => EmulatorStorage.open(file)],
  ])("the %s creates private files, and restricts the permissions of existing ones", (_name, openStorage) => {
    mkdirSync(dataDir);
    const file = join(dataDir, "data.sqlite");
    const modes = () => readdirSync(dataDir).map((name) => [name, modeOf(join(dataDir, name))]);
    const umask = process.umask(0);
    try {
      openStorage(file).close();
      const first = openStorage(file);
      expect(new Set(modes().map(([, mode]) => mode))).toEqual(new Set(["600"]));
      first.close();
      chmodSync(file, 0o644);
      const second = openStorage(file);
      expect(new Set(modes().map(([, mode]) => mode))).toEqual(new Set(["600"]));
      second.close();
    } finally {
      process.umask(umask);
    }
  });
});
