import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ensureBuilt } from "../../scripts/build/next-build.ts";
import { registerBuildUser } from "../../scripts/build/build-users.ts";
import { ChildProcesses } from "../../scripts/stack/children.ts";
import { WEB_SERVER_BUNDLE } from "../../scripts/build/serve-bundle.ts";

let root = "";
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "holdfast-build-"));
  write("package.json", "{}");
  write("scripts/stack/exit-with-parent.mjs", "");
  write("scripts/serve.ts", "");
  write("scripts/start.ts", "");
  write("lib/testing/start-holdfast.ts", "");
  write("lib/local-convex/main.ts", "");
  write("convex/README.md", "");
  write("lib/emulators/kinde/main.ts", "");
  write("node_modules/next/dist/bin/next", `require("node:fs").mkdirSync(".next");`);
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(root, { recursive: true, force: true });
});

function write(path: string, content: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), content);
}

test("a build without the dev packages, which NODE_ENV=production omits, fails early and names the install command", async () => {
  await expect(ensureBuilt(root, new ChildProcesses(root))).rejects.toThrow(/; run: npm ci --include=dev$/);
  expect(existsSync(join(root, ".next"))).toBe(false);
});

const SERVE = "serve" as const;
const [DEMO, START, PACK] = [{ isQuick: true }, {}, { needsMinified: true }];

test.each([
  {
    name: "the package replaces the demo's quick build",
    steps: [DEMO, PACK, PACK],
    builds: ["quick", "full"],
  },
  { name: "the package leaves a running demo its build", steps: [DEMO, SERVE, PACK], builds: ["quick"] },
  { name: "a server reuses the demo's build", steps: [DEMO, START, DEMO], builds: ["quick"] },
  { name: "the demo and the package reuse a server's build", steps: [START, DEMO, PACK], builds: ["full"] },
])("$name", async ({ steps, builds }) => {
  write("node_modules/@tailwindcss/postcss/index.js", "");
  write(".next/BUILD_ID", "id");
  write("app/page.tsx", "");
  const record = `require("node:fs").appendFileSync("builds", process.env.QUICK_BUILD ? "quick " : "full ");`;
  write("node_modules/next/dist/bin/next", record);
  vi.spyOn(console, "log").mockReturnValue();
  for (const step of steps) {
    if (step === SERVE) registerBuildUser(root);
    else await ensureBuilt(root, new ChildProcesses(root), step);
  }
  expect(readFileSync(join(root, "builds"), "utf8").trim().split(" ")).toEqual(builds);
});

test("a build produces the server bundle, and names the running stack that needs a restart", async () => {
  write("node_modules/@tailwindcss/postcss/index.js", "");
  write("node_modules/next/dist/bin/next", "");
  write(".next/cache/servers/running.lock", JSON.stringify({ pid: process.ppid, note: {} }));
  write(".next/cache/servers/ended.lock", JSON.stringify({ pid: spawnSync("true").pid, note: {} }));
  const log = vi.spyOn(console, "log").mockReturnValue();
  await ensureBuilt(root, new ChildProcesses(root));
  expect(log).toHaveBeenCalledWith(expect.stringMatching(new RegExp(`^process ${process.ppid} .*restart`)));
  expect(existsSync(join(root, WEB_SERVER_BUNDLE))).toBe(true);
  expect(readdirSync(join(root, ".next/cache/servers"))).toEqual(["running.lock"]);
});
