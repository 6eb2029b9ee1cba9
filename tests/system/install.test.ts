// Runs the `start` and `test` scripts of package.json in a small checkout, with a fake npm, server and Vitest.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { ROOT } from "../../scripts/support/root.ts";
import { tempFolder } from "../helpers/running-stack.ts";

type Files = Readonly<Record<string, string>>;

const listed = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")).scripts;
const scripts = { ...listed, start: `${listed.prestart} && ${listed.start}` };
const RECORD = "node_modules/.package-lock.json";
const CI = "npm ci --include=dev";
const ADD = "npm install --no-save --include=dev";

/** Returns the files that a finished install leaves, from each package's version. */
function installed(versions: Record<string, string>): Files {
  const packages = Object.entries(versions).map(
    ([name, version]) => [`node_modules/${name}`, { version }] as const,
  );
  return {
    ...Object.fromEntries(packages.map(([folder]) => [`${folder}/package.json`, "{}"])),
    [RECORD]: JSON.stringify({ packages: Object.fromEntries(packages) }),
  };
}
const LOCKED = { next: "2", ws: "2", vitest: "2" };
const COMPLETE = installed(LOCKED);
const PRODUCTION = installed({ next: "2", ws: "2" });
const { [RECORD]: _, ...INTERRUPTED } = COMPLETE;

let root = "";
function write(files: Files, folder = ""): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, folder, path)), { recursive: true });
    writeFileSync(join(root, folder, path), text, { mode: 0o755 });
  }
}

/** The fake npm waits while the file `pause` exists. */
const fakeNpm = (ending = "cp -R registry/node_modules ."): Files => ({
  "bin/npm": `#!/bin/sh\necho npm "$@" >> calls\nwhile [ -e pause ]; do sleep 0.05; done\n${ending}\n`,
});

beforeEach(() => {
  root = tempFolder();
  for (const name of [
    "install.ts",
    "holdfast.mjs",
    "preload.mjs",
    "command.ts",
    "support/root.ts",
    "support/cli.ts",
    "../lib/shared/require-node.mjs",
  ])
    cpSync(join(ROOT, "scripts", name), join(root, "scripts", name));
  write(COMPLETE, "registry");
  write({
    ...fakeNpm(),
    "package.json": JSON.stringify({
      type: "module",
      dependencies: { next: "2" },
      devDependencies: { vitest: "2" },
    }),
    "package-lock.json": COMPLETE[RECORD]!,
    "scripts/start.ts": "console.log(JSON.stringify(process.argv.slice(2)));",
    "bin/vitest": `#!/bin/sh\nprintf '%s\\n' "$NODE_ENV" "$@"\nexit "\${VITEST_EXIT_CODE:-0}"\n`,
    calls: "",
  });
});

const npmCalls = (): string[] => readFileSync(join(root, "calls"), "utf8").split("\n").slice(0, -1);

/** Runs a command as npm runs a script, in a process group of its own. */
function run(command: string, args: string[] = [], env: Record<string, string> = {}) {
  const PATH = [join(root, "bin"), dirname(process.execPath), process.env["PATH"]].join(":");
  const child = spawn("sh", ["-c", `${command} "$@"`, "sh", ...args], {
    cwd: root,
    env: { ...process.env, PATH, NODE_ENV: "production", ...env },
    detached: true,
  });
  const output = { stdout: "", stderr: "" };
  child.stdout.on("data", (chunk) => (output.stdout += chunk));
  child.stderr.on("data", (chunk) => (output.stderr += chunk));
  const signal = (name: NodeJS.Signals): boolean => process.kill(-child.pid!, name);
  onTestFinished(() => {
    if (child.exitCode === null && child.signalCode === null) signal("SIGKILL");
  });
  return { output, signal, ended: once(child, "close").then(([status]) => ({ status, ...output })) };
}

test.each<[string, string, Files, string[]]>([
  ["start", "a fresh clone", {}, [CI]],
  ["test", "a fresh clone", {}, [CI]],
  ["start", "a complete install", COMPLETE, []],
  ["test", "a complete install", COMPLETE, []],
  ["start", "an interrupted install", INTERRUPTED, [CI]],
  ["test", "an install with a truncated record", { ...COMPLETE, [RECORD]: "{" }, [CI]],
  ["start", "a production install", PRODUCTION, []],
  ["test", "a production install", PRODUCTION, [ADD]],
  ["test", "a production install with an interrupted addition", { ...INTERRUPTED, ...PRODUCTION }, [ADD]],
  ["start", "an install whose packages were deleted", { [RECORD]: COMPLETE[RECORD]! }, [ADD]],
  [
    "start",
    "an install from before a pull that raised a dependency",
    installed({ ...LOCKED, next: "1" }),
    [ADD],
  ],
  [
    "start",
    "an install from before a pull that raised an indirect one",
    installed({ ...LOCKED, ws: "1" }),
    [ADD],
  ],
  [
    "start",
    "an install from before a pull that dropped a nested copy",
    installed({ ...LOCKED, "next/node_modules/ws": "1" }),
    [ADD],
  ],
  [
    "start",
    "an install with the user's own package",
    installed({ ...LOCKED, own: "1", "own/node_modules/ws": "1" }),
    [],
  ],
  ["start", "a checkout that pnpm manages", { "pnpm-lock.yaml": "" }, []],
])(
  "npm %s in %s installs only what is missing or outdated, and says so",
  async (script, _place, files, calls) => {
    write(files);
    const { status, stdout, stderr } = await run(scripts[script]).ended;
    expect([status, stdout === "", npmCalls()]).toEqual([0, false, calls]);
    expect(stderr.split("\n").slice(0, -1)).toEqual(calls.map((call) => expect.stringContaining(call)));
  },
);

test("a lockfile with a merge conflict stops the start with one line that names it", async () => {
  write({ ...COMPLETE, "package-lock.json": "<<<<<<< HEAD" });
  const { status, stdout, stderr } = await run(scripts.start).ended;
  expect([status, stdout, npmCalls()]).toEqual([1, "", []]);
  expect(stderr).toMatch(/^holdfast: package-lock\.json .*\n$/);
});

test("the holdfast command installs nothing, even in a checkout", async () => {
  expect(await run("node scripts/holdfast.mjs start").ended).toMatchObject({ status: 0, stdout: "[]\n" });
  expect(npmCalls()).toEqual([]);
});

test.each([[["--demo", "--env-file", "a b"]], [["--help"]]])("npm start passes on %j", async (args) => {
  expect(JSON.parse((await run(scripts.start, args).ended).stdout)).toEqual(args);
});

test("npm test passes on its arguments and exit code, and never runs as production", async () => {
  const args = ["a.test.ts", "-t", "two words"];
  const { status, stdout } = await run(scripts.test, args, { VITEST_EXIT_CODE: "3" }).ended;
  const lines = stdout.trimEnd().split("\n");
  expect([status, lines[0], lines.slice(-args.length)]).toEqual([3, "test", args]);
});

test.each([
  ["fails", "exit 1"],
  ["is killed", "kill -9 $$"],
  ["installs nothing", "exit 0"],
])(
  "if npm %s, nothing starts, the error names the remedy, and the next run retries",
  async (_how, ending) => {
    write(fakeNpm(ending));
    const { status, stdout, stderr } = await run(scripts.start).ended;
    expect([status, stdout, stderr.trimEnd().split("\n").slice(1)]).toEqual([
      1,
      "",
      [expect.stringContaining(CI)],
    ]);
    write(fakeNpm());
    expect(await run(scripts.start).ended).toMatchObject({ status: 0 });
  },
);

test("two commands that start at once share one install", async () => {
  write({ pause: "" });
  const runs = [run(scripts.start), run(scripts.test)];
  await expect.poll(() => runs.every(({ output }) => output.stderr !== "")).toBe(true);
  expect(runs.map(({ output }) => output.stdout)).toEqual(["", ""]);
  rmSync(join(root, "pause"));
  expect(await Promise.all(runs.map(({ ended }) => ended))).toMatchObject([{ status: 0 }, { status: 0 }]);
  expect(npmCalls()).toEqual([CI]);
});

test.each(["SIGINT", "SIGTERM"] as const)(
  "%s stops the install, and the next run repeats it",
  async (name) => {
    write({ pause: "" });
    const first = run(scripts.start);
    await expect.poll(npmCalls).toEqual([CI]);
    first.signal(name);
    const { status, stdout } = await first.ended;
    expect([status === 0, stdout, existsSync(join(root, RECORD))]).toEqual([false, "", false]);
    rmSync(join(root, "pause"));
    expect(await run(scripts.start).ended).toMatchObject({ status: 0 });
    expect(npmCalls()).toEqual([CI, CI]);
  },
);

test("the lock of a killed install is taken over", async () => {
  symlinkSync(String(spawnSync("true").pid), join(root, ".holdfast-install.lock"));
  expect(await run(scripts.test).ended).toMatchObject({ status: 0 });
  expect(npmCalls()).toEqual([CI]);
});
