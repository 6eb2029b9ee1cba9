// Records which servers run from the build in .next, whatever their data directory. A new build removes the files that
// their pages load.
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { lockOwner, tryAcquireLock } from "../../lib/shared/file-lock.ts";
import { errorCode } from "../stack/data-dir.ts";

/** `next build` empties .next, except for its cache. */
const FOLDER = ".next/cache/servers";

/** Records that this process serves the build until it exits. */
export function registerBuildUser(root: string): void {
  try {
    mkdirSync(join(root, FOLDER), { recursive: true });
    findBuildUsers(root);
    tryAcquireLock(join(root, FOLDER, `${process.pid}.lock`));
  } catch (error) {
    // A server can run from a checkout that it may only read.
    if (!["EACCES", "EPERM", "EROFS"].includes(errorCode(error) ?? "")) throw error;
  }
}

/** Returns the PIDs of the processes that serve the build, and removes the records of those that have exited. */
export function findBuildUsers(root: string): number[] {
  const folder = join(root, FOLDER);
  const names = existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith(".lock")) : [];
  return names.flatMap((name) => {
    const owner = lockOwner(join(folder, name));
    if (owner === null) rmSync(join(folder, name), { force: true });
    return owner?.pid ?? [];
  });
}
