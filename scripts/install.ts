// Runs before `npm start`, and with --dev before `npm test`: installs a checkout's dependencies if they are missing or
// outdated. It must load without them, so it imports no package.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, readlinkSync, rmSync, symlinkSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CliError, runMain } from "./support/cli.ts";

const ROOT = join(import.meta.dirname, "..");
/** npm writes this list of packages last, so an interrupted `npm ci` leaves none. */
const RECORD = join(ROOT, "node_modules/.package-lock.json");
/** These files show that pnpm, Yarn or Bun manages the dependencies. */
const OTHER_MANAGERS = ["pnpm-lock.yaml", "yarn.lock", "bun.lock", "bun.lockb"];
/** A symbolic link to its owner's process ID. It is outside node_modules, which `npm ci` empties. */
const LOCK = join(ROOT, ".holdfast-install.lock");
const POLL_INTERVAL_MS = 250;
/** An install takes several minutes on a slow connection. */
const WAIT_FOR_OTHER_MS = 30 * 60_000;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Npm's entries, by folder. */
type Packages = Record<string, { version?: string }>;

async function main(argv: string[]): Promise<number> {
  const needsDev = argv.includes("--dev");
  if (!isNpmCheckout() || isInstalled(needsDev)) return 0;
  await takeLock();
  try {
    // The lock's previous owner may have installed them.
    if (!isInstalled(needsDev)) await install(needsDev);
    return 0;
  } finally {
    rmSync(LOCK, { force: true });
  }
}

function isNpmCheckout(): boolean {
  const has = (name: string) => existsSync(join(ROOT, name));
  return has("package-lock.json") && !OTHER_MANAGERS.some(has);
}

function isInstalled(needsDev: boolean): boolean {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const recorded = readRecord() ?? {};
  if (isOutdated(recorded)) return false;
  return Object.keys({ ...dependencies, ...(needsDev && devDependencies) })
    .map((name) => `node_modules/${name}`)
    .every((folder) => folder in recorded && existsSync(join(ROOT, folder, "package.json")));
}

/**
 * Whether the lockfile has another version of an installed package, as after a pull. It can also drop a nested copy, so
 * that its parent uses a newer one. Packages that npm omitted or that the user added are not compared.
 */
function isOutdated(recorded: Packages): boolean {
  const locked = readLockfile();
  return Object.entries(recorded).some(([folder, { version }]) => {
    const topFolder = folder.replace(/\/node_modules\/.*/, "");
    return topFolder in locked && locked[folder]?.version !== version;
  });
}

function readLockfile(): Packages {
  try {
    return JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")).packages ?? {};
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    const remedy = "resolve any merge conflict in it, or restore it from git";
    throw new CliError(`package-lock.json is not valid JSON; ${remedy}`, { cause });
  }
}

/**
 * @returns the installed packages, or null if no install has finished
 */
function readRecord(): Packages | null {
  try {
    return JSON.parse(readFileSync(RECORD, "utf8")).packages;
  } catch (error) {
    if (error instanceof SyntaxError || codeOf(error) === "ENOENT") return null;
    throw error;
  }
}

async function install(needsDev: boolean): Promise<void> {
  // A server may be running on a finished install, such as one with --omit=dev, so add to it instead of deleting it.
  const action = readRecord() === null ? ["ci"] : ["install", "--no-save"];
  // The build needs the dev dependencies too, and npm omits them if NODE_ENV is production.
  const args = [...action, "--include=dev"];
  const command = `npm ${args.join(" ")}`;
  console.error(
    `holdfast: dependencies are missing or outdated; running ${command}, which can take a few minutes`,
  );
  // Write to stderr, because stdout may be a JSON log or a test report.
  const npm = spawn("npm", args, { cwd: ROOT, stdio: ["ignore", process.stderr, process.stderr] });
  let exitCode = 0;
  // Keep the lock until npm has exited, because it still deletes files after a signal.
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      exitCode = 128 + constants.signals[signal];
      npm.kill(signal);
    });
  }
  const [code] = await once(npm, "exit").catch((cause) => {
    throw new CliError(`cannot run npm (${cause.message}); put it on PATH, then run: ${command}`, { cause });
  });
  if (exitCode !== 0) throw new CliError("the install was interrupted; run the command again", { exitCode });
  if (code === 0 && isInstalled(needsDev)) return;
  throw new CliError(
    `the install failed; check npm's error above and your access to the registry, then run: ${command}`,
  );
}

/** Waits while another terminal installs, because two installs would delete each other's files. */
async function takeLock(): Promise<void> {
  for (let waitedMs = 0; waitedMs < WAIT_FOR_OTHER_MS; waitedMs += POLL_INTERVAL_MS) {
    try {
      return symlinkSync(String(process.pid), LOCK);
    } catch (cause) {
      if (codeOf(cause) !== "EEXIST") {
        const remedy = "run npm ci --include=dev as a user who can write there";
        throw new CliError(`cannot install dependencies in ${ROOT} (${codeOf(cause)}); ${remedy}`, { cause });
      }
    }
    if (!removeLockIfStale() && waitedMs === 0)
      console.error(`holdfast: waiting for another process to install the dependencies (${LOCK})`);
    await sleep(POLL_INTERVAL_MS);
  }
  throw new CliError(`timed out waiting for another install; if none is running, delete ${LOCK}`);
}

/** Removes the lock if its owner was killed. Returns whether the lock is gone. */
function removeLockIfStale(): boolean {
  try {
    const pid = Number(readlinkSync(LOCK));
    // A restarted container can give this process the ID of the killed one.
    if (pid !== process.pid && process.kill(pid, 0)) return false;
  } catch (error) {
    if (codeOf(error) === "ENOENT") return true;
    // EPERM means that the owner is running under another user.
    if (codeOf(error) === "EPERM") return false;
    if (codeOf(error) !== "ESRCH") throw error;
  }
  rmSync(LOCK, { force: true });
  return true;
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}

await runMain("holdfast", main);
