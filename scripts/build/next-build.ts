import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { tryAcquireLock, type Lock } from "../../lib/shared/file-lock.ts";
import { findBuildUsers } from "./build-users.ts";
import { isPrebuilt } from "./bundle.ts";
import { hashSources, isBuilt, writeBuildStamp } from "./stamp.ts";
import { describeExit, type ChildProcesses } from "../stack/children.ts";
import { CliError } from "../support/cli.ts";
import { BUILD_ENV } from "../stack/kinde.ts";
import { requireBuildPackages } from "../stack/preflight.ts";
import { bundleProcesses } from "./serve-bundle.ts";

const POLL_INTERVAL_MS = 500;
/**
 * How long to wait for another process's build. The slowest measured build took under 2 minutes, on 2 cores with a cold
 * cache.
 */
const WAIT_FOR_OTHER_MS = 15 * 60_000;

export interface BuildOptions {
  readonly force?: boolean;
  /** Saves time by not minifying the server's code and not writing the cache for later builds. */
  readonly isQuick?: boolean;
  /** Replaces a quick build, even if it is up to date, unless a server is running from it. */
  readonly needsMinified?: boolean;
}

/**
 * Builds the sources at `root` into .next if the build is out of date or `force` is set. If two processes start at
 * once, one builds and the other waits. Throws CliError if the build fails.
 */
export async function ensureBuilt(
  root: string,
  children: ChildProcesses,
  { force = false, isQuick = false, needsMinified = false }: BuildOptions = {},
): Promise<void> {
  if (isPrebuilt(root)) return;
  if (!force && isBuilt(root, hashSources(root), needsMinified)) return bundleProcesses(root);
  const [userPid] = findBuildUsers(root);
  if (!force && userPid !== undefined && isBuilt(root, hashSources(root))) {
    console.log(`keeping the demo's build, which is not minified, because process ${userPid} is serving it`);
    return bundleProcesses(root);
  }
  const lock = await takeBuildLock(root, children);
  if (!lock) return;
  try {
    const hash = hashSources(root);
    if (!force && isBuilt(root, hash, needsMinified)) return;
    requireBuildPackages(root);
    console.log(
      "building the app (next build); this takes about a minute and is repeated only when the sources change",
    );
    for (const pid of findBuildUsers(root))
      console.log(`process ${pid} is serving the previous build; restart it after this build finishes`);
    const exit = await children.start({
      name: "build",
      args: ["--import", "./scripts/stack/exit-with-parent.mjs", "node_modules/next/dist/bin/next", "build"],
      env: {
        NODE_ENV: "production",
        NEXT_TELEMETRY_DISABLED: "1",
        QUICK_BUILD: isQuick ? "1" : "",
        ...BUILD_ENV,
      },
    });
    if (children.stopping) return;
    if (exit.code !== 0) throw new CliError(`the build failed (${describeExit(exit)}); see the output above`);
    await bundleProcesses(root);
    aliasExternals(root);
    writeBuildStamp(root, hash, isQuick);
  } finally {
    lock.release();
  }
}

/**
 * The build loads unbundled packages through symbolic links such as .next/node_modules/pino-<hash>, but `npm pack`
 * omits links. So this writes a module with each link's name, which loads the package from wherever it is installed.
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

/**
 * Waits for the build lock, which is outside .next because a build empties that folder. Returns null if a shutdown
 * begins.
 */
async function takeBuildLock(root: string, children: ChildProcesses): Promise<Lock | null> {
  const folder = join(root, ".holdfast");
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  for (let waitedMs = 0; waitedMs < WAIT_FOR_OTHER_MS; waitedMs += POLL_INTERVAL_MS) {
    const outcome = tryAcquireLock(join(folder, "build.lock"));
    if (outcome.kind === "taken") return outcome.lock;
    if (waitedMs === 0 && outcome.kind === "held") {
      console.log(`waiting for process ${outcome.owner.pid} to finish building`);
    }
    await sleep(POLL_INTERVAL_MS);
    if (children.stopping) return null;
  }
  throw new CliError("timed out after 15 minutes waiting for another build");
}
