import { chownSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../scripts/stack/ports.ts";
import { openReceiver } from "../helpers/product.ts";
import { tempFolder } from "../helpers/running-stack.ts";
import { runScript, type ScriptRun } from "../scripts/run-script.ts";

const OTHER_UID = 54_321;
const isRoot = userInfo().uid === 0;

/** Returns an environment that runs `code` at the start of a command, with `fs` in scope. */
function preload(code: string): Record<string, string> {
  const file = join(tempFolder(), "preload.cjs");
  writeFileSync(
    file,
    `const fs = require("node:fs"); ${code}; require("node:module").syncBuiltinESMExports();`,
  );
  return { NODE_OPTIONS: `--require "${file}"` };
}

/** Returns code that makes `statSync` report the other user as the owner of each `path` for which `condition` holds. */
const reportOtherOwner = (condition: string): string => `
  const { statSync } = fs;
  fs.statSync = (path, options) => {
    const stats = statSync(path, options);
    if (stats && ${condition}) stats.uid = ${OTHER_UID};
    return stats;
  }`;

/**
 * Gives paths to another user, and returns the environment for a command that runs as root. Only root can do that, so
 * for any other user, the environment simulates it.
 */
function giveAway(paths: readonly string[]): Record<string, string> {
  if (!isRoot)
    return preload(
      `process.geteuid = () => 0; ${reportOtherOwner(`${JSON.stringify(paths)}.includes(path)`)}`,
    );
  for (const path of paths) chownSync(path, OTHER_UID, OTHER_UID);
  return {};
}

function folderWith(...names: string[]): [folder: string, ...files: string[]] {
  const folder = join(tempFolder(), "data");
  mkdirSync(folder);
  for (const name of names) writeFileSync(join(folder, name), "");
  return [folder, ...names.map((name) => join(folder, name))];
}

async function run([command, ...args]: readonly string[], env: Record<string, string>): Promise<ScriptRun> {
  // A server that wrongly starts must use free ports, and exit at once.
  const ports = [`--port=${await freePort()}`, `--convex-port=${await freePort()}`];
  const more = command === "start" ? ["--api-only", "--exit-with-parent", ...ports] : [];
  return await runScript([`scripts/${command}.ts`, ...args, ...more], {
    CONVEX_URL: "",
    KINDE_ISSUER_URL: "",
    ...env,
  });
}

const refusal = (path: string) => ({
  status: 1,
  stderr: expect.stringMatching(new RegExp(`^\\w+: ${path} belongs to the user '#${OTHER_UID}'[^\\n]*\\n$`)),
});

const DATA = ["convex.sqlite", "server-secret"];

test.each([
  ["backup --to OUT", DATA],
  ["export --to OUT.zip", DATA],
  ["clock --advance 1m", DATA],
  ["restore --from OUT --replace", DATA],
  ["restore --from OUT", []],
  ["start", DATA],
  ["start", []],
])("%s on another user's directory with %j names the owner, and writes nothing", async (line, names) => {
  const [paths, out] = [folderWith(...names), tempFolder()];
  const args = [...line.replace("OUT", join(out, "out")).split(" "), "--data-dir", paths[0]];
  expect(await run(args, giveAway(paths))).toMatchObject(refusal(paths[0]));
  expect([readdirSync(paths[0]).toSorted(), readdirSync(out)]).toEqual([names, []]);
});

test.each([[[]], [["2026-01-01.ndjson.gz"]]])(
  "archive to another user's folder with %j names the owner, and writes nothing",
  async (names) => {
    const paths = folderWith(...names);
    const args = ["archive", "--to", paths[0], "--keep-days=100", "--url", (await openReceiver()).url];
    const env = { ...giveAway(paths), HOLDFAST_OPERATOR_KEY: "key" };
    expect(await run(args, env)).toMatchObject(refusal(paths[0]));
    expect(readdirSync(paths[0])).toEqual(names);
  },
);

test.each([
  ["only the directory itself belongs to another user", (dataDir: string) => giveAway([dataDir])],
  [
    "the file system assigns every file to another user",
    (dataDir: string) => preload(reportOtherOwner(`String(path).startsWith(${JSON.stringify(dataDir)})`)),
  ],
])("a backup succeeds if %s", async (_name, prepare) => {
  const [dataDir] = folderWith("server-secret");
  const args = ["backup", "--to", join(tempFolder(), "out"), "--data-dir", dataDir];
  expect(await run(args, prepare(dataDir))).toMatchObject({ status: 0, stderr: "" });
});

test("a start names the owner of a file that another user has left in the data directory", async () => {
  const [dataDir, , file] = folderWith("server-secret", "convex.flushed");
  // Root can open any file, so the denial is simulated too.
  const denies = `const { accessSync } = fs;
    fs.accessSync = (path, mode) => { if (path === ${JSON.stringify(file)}) throw new Error("EACCES"); accessSync(path, mode); }`;
  const env = preload(`${denies}; ${reportOtherOwner(`path === ${JSON.stringify(file)}`)}`);
  const args = ["start", "--data-dir", dataDir];
  expect(await run(args, env)).toMatchObject(refusal(file!));
});
