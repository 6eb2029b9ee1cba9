import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tempFolder } from "../helpers/running-stack.ts";

/** Fails to load SQLite as Node does if the binary was built for another version. */
const OTHER_NODE = `data:text/javascript,${encodeURIComponent(`
  const { dlopen } = process;
  process.dlopen = (module, file, ...rest) => {
    if (!file.includes("better_sqlite3")) return dlopen(module, file, ...rest);
    throw Object.assign(new Error("NODE_MODULE_VERSION 115"), { code: "ERR_DLOPEN_FAILED" });
  };`)}`;

test.each([
  ["start", "--api-only"],
  ["lab"],
  ["backup", "--to", "FOLDER/copy"],
  ["restore", "--from", "FOLDER"],
  ["export", "--to", "FOLDER/copy.zip"],
])("after a change of Node, %s names the remedy", { timeout: 60_000 }, async (...words) => {
  const folder = tempFolder();
  for (const file of ["server-secret", "convex.sqlite"])
    writeFileSync(join(folder, file), "a".repeat(64), { mode: 0o600 });
  const args = words.map((word) => word.replace("FOLDER", folder));
  if (args[0] !== "lab") args.push("--data-dir", folder);
  const env = { ...process.env, NODE_OPTIONS: `--import=${OTHER_NODE}` };
  const result = await new Promise((resolve) =>
    execFile(
      process.execPath,
      ["scripts/holdfast.mjs", ...args],
      { env, timeout: 50_000 },
      (error, _, stderr) => resolve([error?.code, stderr]),
    ),
  );
  expect(result).toEqual([1, expect.stringContaining("npm rebuild better-sqlite3")]);
});
