import { existsSync, lstatSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isNewDatabase } from "../../lib/local-convex/database-file.ts";
import { StorageError } from "../../lib/local-convex/errors.ts";
import { flushRecordPath } from "../../lib/local-convex/flush-record.ts";
import type { LockOwner } from "../../lib/shared/file-lock.ts";
import { restrictToOwner, PRIVATE_FILE_MODE, PRIVATE_FOLDER_MODE } from "../../lib/shared/private-files.ts";
import { CliError } from "../support/cli.ts";
import { ENGINE_FILE, REPLICA_FOLDER } from "../backup/files.ts";
import { listDataEntries } from "../backup/replace-data.ts";
import { requireOwner, requireUsableEntries } from "./owner.ts";

/** Matches the files that Holdfast's processes keep in a data directory. Other files are never touched. */
const OWN_FILE =
  /^(?:(?:convex|kinde)\.sqlite(?:-wal|-shm|-journal|-lock|-closed)?|convex\.flushed|clock\.json|(?:convex-dev|convex|host)\.env|supervisor\.lock|server-secret|operator-key|kinde-(?:client-secret|m2m-secret|control-key))$/;
const SPOOL = "spool";
const LOCK_FILE = "supervisor.lock";
const isOwnEntry = (name: string): boolean =>
  name === SPOOL || name === REPLICA_FOLDER || OWN_FILE.test(name);
const STICKY = 0o1000;
/**
 * The size of the file that tests whether the directory is writable. It exceeds one disk block, so that a full disk is
 * detected.
 */
const PROBE_BYTES = 8_192;

const ERROR_DESCRIPTIONS: Readonly<Record<string, string>> = {
  EROFS: "the file system is read-only",
  EACCES: "permission denied",
  EPERM: "it belongs to another user",
  ENOSPC: "the disk is full",
  EDQUOT: "the disk quota is exceeded",
  EFBIG: "the file size limit is exceeded",
  EIO: "disk I/O error",
  EEXIST: "the path is not a directory",
  ENOTDIR: "the path is not a directory",
  ENOENT: "its parent directory cannot be created",
};

/** Throws a CliError that names the data's owner, if that is another user. Call this before writing to `dataDir`. */
export const requireDataOwner = (dataDir: string): void => requireOwner(dataDir, "server-secret");

/**
 * Creates the data directory, checks that it is writable, and removes other users' access to it and to any files that
 * an earlier start left readable. Throws a one-line CliError with the path, the cause and the option to change.
 */
export function openDataDir(dataDir: string, write: typeof writeFileSync = writeFileSync): void {
  requireDataOwner(dataDir);
  try {
    makeFolder(dataDir);
    if (!statSync(dataDir).isDirectory())
      throw Object.assign(new Error("not a directory"), { code: "ENOTDIR" });
    // Another user's lock is no obstacle, because it is replaced.
    requireUsableEntries(dataDir, (name) => isOwnEntry(name) && name !== LOCK_FILE);
    makeFolderPrivate(dataDir);
    probe(join(dataDir, `write-test.${process.pid}`), write);
  } catch (cause) {
    if (cause instanceof CliError) throw cause;
    const reason = describeFileError(cause);
    throw new CliError(
      `cannot use the data directory ${dataDir}: ${reason}; fix this, or choose another with --data-dir`,
      { cause },
    );
  }
}

/** A recursive `mkdirSync` can report ENOENT whatever the cause, so retry without `recursive` to get the real error. */
function makeFolder(dataDir: string): void {
  try {
    mkdirSync(dataDir, { recursive: true, mode: PRIVATE_FOLDER_MODE });
  } catch (error) {
    if (errorCode(error) !== "ENOENT") throw error;
    mkdirSync(dataDir, { mode: PRIVATE_FOLDER_MODE });
  }
}

/**
 * Removes other users' access to Holdfast's files, and to the folder itself if it holds nothing else. A folder with
 * other contents may be shared, so it keeps its permissions.
 */
function makeFolderPrivate(dataDir: string): void {
  const names = readdirSync(dataDir);
  const isOurs = listDataEntries(dataDir).every(isOwnEntry);
  const isShared = (statSync(dataDir).mode & STICKY) !== 0;
  if (isOurs && !isShared) restrictToOwner(dataDir, PRIVATE_FOLDER_MODE);
  for (const name of names) if (OWN_FILE.test(name)) makeFilePrivate(join(dataDir, name));
  const spool = join(dataDir, SPOOL);
  if (!existsSync(spool) || !lstatSync(spool).isDirectory()) return;
  restrictToOwner(spool, PRIVATE_FOLDER_MODE);
  for (const name of readdirSync(spool)) makeFilePrivate(join(spool, name));
}

/**
 * Makes a regular file private. Skips a symbolic link, whose target may not be Holdfast's, and a file that has just
 * been deleted.
 */
function makeFilePrivate(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false })?.isFile() === true) restrictToOwner(path);
}

function probe(path: string, write: typeof writeFileSync): void {
  try {
    write(path, Buffer.alloc(PROBE_BYTES), { mode: PRIVATE_FILE_MODE, flush: true });
  } finally {
    rmSync(path, { force: true });
  }
}

/**
 * Whether the engine will create a new database. Throws CliError if the directory had a database that is now missing. A
 * spool folder counts as evidence of an earlier database, because older releases left no other trace. Development is
 * the exception: there, the spool may come from a server that used a Convex deployment.
 */
export function needsNewDatabase({ dataDir, dev }: { dataDir: string; dev: boolean }): boolean {
  const file = join(dataDir, ENGINE_FILE);
  try {
    return isNewDatabase(file, !dev && existsSync(join(dataDir, SPOOL)));
  } catch (cause) {
    if (!(cause instanceof StorageError)) throw cause;
    const hadEngine = [file, flushRecordPath(file)].some(existsSync);
    const hint = hadEngine ? "" : " If its data is in a Convex deployment, set CONVEX_URL.";
    throw new CliError(`${cause.message}${hint}`, { cause });
  }
}

export const lockPathOf = (dataDir: string): string => join(dataDir, LOCK_FILE);

/**
 * Whether a data directory's lock is held by a server. A backup or a restore also takes the lock, but records no engine
 * URL in it.
 */
export const isHeldByServer = ({ note }: LockOwner): boolean => typeof note["engineUrl"] === "string";

/**
 * Builds the error for a data directory that a backup or restore has locked. The message tells the user to wait,
 * because stopping that process would interrupt its copying.
 */
export const copyInProgressError = (dataDir: string, { pid }: LockOwner): CliError =>
  new CliError(`${dataDir} is being copied or restored by process ${pid}; retry when it finishes`);

export function errorCode(error: unknown): string | undefined {
  return error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : undefined;
}

/** Describes a file system error, with a plain explanation if its code is a known one. */
export function describeFileError(error: unknown): string {
  const code = errorCode(error) ?? "";
  const description = ERROR_DESCRIPTIONS[code];
  return description === undefined ? errorCodeOrMessage(error) : `${description} (${code})`;
}

export function errorCodeOrMessage(error: unknown): string {
  return errorCode(error) ?? (error instanceof Error ? error.message : String(error));
}
