import { execFile, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tempFolder } from "../helpers/running-stack.ts";

/** Fails to load SQLite as Node does on a system with an old C library. */
const OLD_SYSTEM = `data:text/javascript,${encodeURIComponent(`
  const { dlopen } = process;
  process.dlopen = (module, file, ...rest) => {
    if (!file.includes("better-sqlite3")) return dlopen(module, file, ...rest);
    throw Object.assign(new Error("version GLIBC_2.34 not found"), { code: "ERR_DLOPEN_FAILED" });
  };`)}`;

test.each([
  ["start", "--api-only"],
  ["lab"],
  ["backup", "--to", "FOLDER/copy"],
  ["restore", "--from", "FOLDER"],
  ["export", "--to", "FOLDER/copy.zip"],
])("if SQLite does not load, %s names the remedy", { timeout: 60_000 }, async (...words) => {
  const folder = tempFolder();
  for (const file of ["server-secret", "convex.sqlite"])
    writeFileSync(join(folder, file), "a".repeat(64), { mode: 0o600 });
  const args = words.map((word) => word.replace("FOLDER", folder));
  if (args[0] !== "lab") args.push("--data-dir", folder);
  const env = { ...process.env, NODE_OPTIONS: `--import=${OLD_SYSTEM}` };
  const result = await new Promise((resolve) =>
    execFile(
      process.execPath,
      ["scripts/holdfast.mjs", ...args],
      { env, timeout: 50_000 },
      (error, _, stderr) => resolve([error?.code, stderr]),
    ),
  );
  expect(result).toEqual([1, expect.stringContaining("npm run build-release")]);
});

const { scripts } = JSON.parse(readFileSync("package.json", "utf8"));
const OLD_NODE = `data:text/javascript,Object.defineProperty(process.versions, "node", { value: "24.22.1" })`;

test.each([
  ...["prestart", "start", "build", "doctor", "load"].map((name) => scripts[name].split(" ").slice(1)),
  ["scripts/worker.mjs"],
  ["scripts/holdfast.mjs", "backup", "--help"],
  ["lib/testing/start-holdfast.ts"],
])("on an older Node, %s %s %s %s names the version to install", (...args) => {
  const { status, stderr } = spawnSync(process.execPath, ["--import", OLD_NODE, ...args], {
    encoding: "utf8",
  });
  expect([status, stderr]).toEqual([1, expect.stringMatching(/^holdfast: .*24\.22\.1.*Node 26.*\n$/)]);
});
