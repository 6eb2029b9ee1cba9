import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { lockOwner, takeLock, type Lock } from "../../lib/shared/file-lock.ts";
import { isPrebuilt } from "./bundle.mjs";
import { hashSources, isBuilt, stampBuild } from "./stamp.ts";
import { describeExit, type Children } from "../stack/children.ts";
import { CliError } from "../support/cli.mjs";
import { BUILD_ENV } from "../stack/kinde.ts";
import { requireBuildPackages } from "../stack/preflight.ts";
import { bundleProcesses } from "./serve-bundle.ts";

const ASK_EVERY_MS = 500;
/** Longer than the slowest build seen by far (2 cores, cold: under 2 min). */
const WAIT_FOR_OTHER_MS = 15 * 60_000;

/**
 * Makes .next the build of the sources at `root`, when it is not yet (always with `force`).
 * Two that start at once build once: the second waits. Throws CliError when the build fails.
 */
export async function ensureBuilt(
  root: string,
  children: Children,
  { force = false }: { force?: boolean } = {},
): Promise<void> {
  if (isPrebuilt(root)) return;
  if (!force && isBuilt(root, hashSources(root))) return bundleProcesses(root);
  const lock = await takeBuildLock(root, children);
  if (!lock) return;
  try {
    const hash = hashSources(root);
    if (!force && isBuilt(root, hash)) return;
    requireBuildPackages(root);
    console.log(
      "building the app (next build); this takes about a minute and is repeated only when the sources change",
    );
    const runningPid = runsFromBuild(root);
    if (runningPid !== null) {
      console.log(
        `process ${runningPid} is serving the previous build; restart it after this build finishes`,
      );
    }
    const exit = await children.start({
      name: "build",
      args: ["--import", "./scripts/stack/exit-with-parent.mjs", "node_modules/next/dist/bin/next", "build"],
      env: { NODE_ENV: "production", NEXT_TELEMETRY_DISABLED: "1", ...BUILD_ENV },
    });
    if (children.stopping) return;
    if (exit.code !== 0) throw new CliError(`the build failed (${describeExit(exit)}); see the output above`);
    bundleProcesses(root);
    aliasExternals(root);
    stampBuild(root, hash);
  } finally {
    lock.release();
  }
}

/**
 * The build loads unbundled packages through symbolic links such as .next/node_modules/pino-<hash>. npm packs no links,
 * so each gets a module of the same name that finds the package wherever it is installed.
 */
function aliasExternals(root: string): void {
  const links = join(root, ".next/node_modules");
  if (!existsSync(links)) return;
  const aliases = readdirSync(links).flatMap((name) =>
    name.startsWith("@") ? readdirSync(join(links, name)).map((inner) => `${name}/${inner}`) : [name],
  );
  for (const alias of aliases) {
    const folder = join(root, ".next/server/node_modules", alias);
    mkdirSync(folder, { recursive: true });
    writeFileSync(
      join(folder, "index.js"),
      `module.exports = require("${alias.replace(/-[0-9a-f]+$/, "")}");\n`,
    );
  }
}

/** The stack on the usual data folder, whose pages lose their scripts with a new build. Null without one, or when it is us. */
function runsFromBuild(root: string): number | null {
  const owner = lockOwner(join(root, ".holdfast/supervisor.lock"));
  return owner?.note["servesBuild"] === true && owner.pid !== process.pid ? owner.pid : null;
}

/** The lock lies outside .next, which a build empties. Null when everything is being stopped meanwhile. */
async function takeBuildLock(root: string, children: Children): Promise<Lock | null> {
  const folder = join(root, ".holdfast");
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  for (let waitedMs = 0; waitedMs < WAIT_FOR_OTHER_MS; waitedMs += ASK_EVERY_MS) {
    const outcome = takeLock(join(folder, "build.lock"));
    if (outcome.kind === "taken") return outcome.lock;
    if (waitedMs === 0 && outcome.kind === "held") {
      console.log(`waiting for process ${outcome.owner.pid} to finish building`);
    }
    await sleep(ASK_EVERY_MS);
    if (children.stopping) return null;
  }
  throw new CliError("timed out after 15 minutes waiting for another build");
}
