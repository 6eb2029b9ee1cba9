// `npm run test:install`: installs Holdfast into empty projects, from `npm pack` and from a git URL of HEAD, and uses
// every command there, from a read-only folder. It needs the npm registry and takes several minutes, so it is not part of `npm run check`.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, lstatSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { createCall } from "../../lib/sdk/api.ts";
import { sendDemoChat } from "../demo/history.ts";
import { waitHealthy } from "../stack/wait-healthy.ts";
import { runCommand, usageError } from "../support/cli.ts";
import { ROOT } from "../support/root.ts";
import { withTempFolder } from "../support/temp/engine.ts";
import { freePorts } from "../support/temp/stack.ts";

const OPTIONS = { only: { type: "string", help: "pack or git" } } as const;

/** The environment without this shell's Holdfast settings, and without the checkout's path that `npm run` adds. */
const env = { ...process.env };
for (const name of Object.keys(env))
  if (/^(?:KINDE_|CONVEX_|HOLDFAST_|npm_config_local_prefix$)/.test(name)) delete env[name];

const run = (cwd: string, command: string, ...args: string[]): string =>
  execFileSync(command, args, { cwd, env, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] }).trim();

const SOURCES: Readonly<Record<string, (folder: string) => string>> = {
  pack: (folder) => join(folder, run(ROOT, "npm", "pack", "--silent", "--pack-destination", folder)),
  git: () => `git+${pathToFileURL(ROOT).href}#${run(ROOT, "git", "rev-parse", "HEAD")}`,
};

const BIN = "node_modules/.bin/holdfast";

const USAGE = "npm run test:install -- [options]: tests the installed package";

await runCommand("test:install", USAGE, OPTIONS, async (options) => {
  const sources = Object.entries(SOURCES).filter(([name]) => name === (options.only ?? name));
  if (sources.length === 0) throw usageError("--only must be pack or git");
  for (const [name, sourceIn] of sources) {
    await withTempFolder(async (project) => {
      writeFileSync(join(project, "package.json"), "{}");
      run(project, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", sourceIn(project));
      await checkInstall(project);
    });
    console.log(`${name}: passed`);
  }
  return 0;
});

async function checkInstall(project: string): Promise<void> {
  for (const path of ["holdfast/tests", "holdfast/scripts/dev", "vitest", "tailwindcss"]) {
    assert(!existsSync(join(project, "node_modules", path)), `${path} is installed`);
  }

  // The root user ignores permissions, so also compare the modification times afterwards.
  const installed = join(project, "node_modules");
  run(project, "chmod", "-R", "a-w", installed);
  const before = changeTimes(installed);
  try {
    await checkCommands(project);
    assert.deepEqual(changeTimes(installed), before, "a command wrote to node_modules");
  } finally {
    run(project, "chmod", "-R", "u+w", installed);
  }
}

/** When each file and folder below `folder` was last written. */
function changeTimes(folder: string): Map<string, number> {
  const paths = [".", ...readdirSync(folder, { recursive: true, encoding: "utf8" })];
  return new Map(paths.map((path) => [path, lstatSync(join(folder, path)).mtimeMs]));
}

async function checkCommands(project: string): Promise<void> {
  const holdfast = (...args: string[]): string => run(project, join(project, BIN), ...args);
  assert.equal(holdfast("--version"), JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")).version);
  await withServer(project, [], async (url) => {
    for (const path of ["/", "/docs"]) {
      const page = await fetch(`${url}${path}`);
      assert.equal(page.status, 200, path);
      const [script] = /\/_next\/static\/[^"]+\.js/.exec(await page.text())!;
      assert.equal((await fetch(`${url}${script}`)).status, 200, script);
    }
    assert.equal((await fetch(`${url}/api/auth/login`)).status, 200, "the sign-in page");
    console.log(holdfast("load", "--url", url));
    console.log(holdfast("load", "new", "--clicks", "500", "--url", url));
    writeFileSync(join(project, "pricing.ts"), "export default { plans: {} as object };");
    holdfast("push", "pricing.ts", "--url", url);
    holdfast("backup", "--to", "backup");
  });
  holdfast("restore", "--from", "backup", "--data-dir", "restored");
  holdfast("export", "--to", "snapshot.zip");
  holdfast("doctor");
  holdfast("lab");
  for (const command of ["env", "stripe-sandbox", "kinde-sandbox"]) holdfast(command, "--help");
  await withServer(project, ["--demo"], (url) => checkDemo(project, url));
}

async function checkDemo(project: string, url: string): Promise<void> {
  assert.match(await (await fetch(url)).text(), /This is a demo/);
  const apiKey = readFileSync(join(project, ".holdfast-demo/service-key"), "utf8").trim();
  const response = await sendDemoChat({ baseUrl: url, serviceKey: apiKey }, "acme", "Hello", false);
  assert.equal(response.status, 200, await response.text());
  const { invoices } = await createCall({ baseUrl: url, apiKey })("listInvoices", { externalId: "acme" });
  assert.match(await (await fetch(invoices[0]!.url!)).text(), /, paid/);
}

async function withServer(
  project: string,
  more: readonly string[],
  check: (url: string) => Promise<void>,
): Promise<void> {
  const { port, convexPort, kindePort } = await freePorts();
  const flags = [
    `--port=${port}`,
    `--convex-port=${convexPort}`,
    `--kinde-port=${kindePort}`,
    "--exit-with-parent",
  ];
  const server = spawn(join(project, BIN), ["start", ...flags, ...more], {
    cwd: project,
    env,
    stdio: ["pipe", "inherit", "inherit"],
  });
  const exited = new AbortController();
  const ended = once(server, "close").finally(() => exited.abort());
  try {
    const url = `http://localhost:${port}`;
    assert(
      await waitHealthy("the app", `${url}/api/health`, { timeoutMs: 180_000, signal: exited.signal }),
      "start failed",
    );
    await check(url);
  } finally {
    server.kill();
    await ended;
  }
}
