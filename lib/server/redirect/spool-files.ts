import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { tryAcquireLock, type Lock } from "../../shared/file-lock.ts";
import type { LogEvent } from "../deps.ts";

/** The files contain visitors' user agents and referrers, so only the process's owner can read them. */
const FOLDER_MODE = 0o700;
export const FILE_MODE = 0o600;

const SEGMENT_NAME = /^([0-9a-f]{32})\.(\d{8})\.clicks$/;
const LOCK_NAME = /^([0-9a-f]{32})\.lock$/;

/**
 * Returns the spool's folder, or null if there is no durable folder. A serverless function has none, because its disk
 * disappears with the instance.
 */
export function spoolFolderOf(env: NodeJS.ProcessEnv): string | null {
  return env["VERCEL"] || env["AWS_LAMBDA_FUNCTION_NAME"] ? null : env["HOLDFAST_SPOOL_DIR"] || null;
}

export function segmentPath(folder: string, spoolId: string, number: number): string {
  return join(folder, `${spoolId}.${String(number).padStart(8, "0")}.clicks`);
}

export function lockPath(folder: string, spoolId: string): string {
  return join(folder, `${spoolId}.lock`);
}

export function createFolder(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: FOLDER_MODE });
}

/** Files that an exited process left behind, oldest first, and this process's lock on them. */
export interface SpoolClaim {
  readonly paths: readonly string[];
  readonly lock: Lock;
}

/**
 * Claims the spool files whose owning process has exited. Processes are identified by pid and start time, so a folder
 * must not be shared between machines or pid namespaces.
 *
 * Files whose owner seems to be alive are skipped. They are also logged, because that process may not be Holdfast, and
 * their clicks would then never be recorded.
 */
export function* claimAbandonedSpools(
  folder: string,
  ownId: string,
  log: (event: LogEvent) => void,
): Generator<SpoolClaim> {
  const byId = new Map<string, string[]>();
  for (const name of readdirSync(folder).toSorted()) {
    const spoolId = (SEGMENT_NAME.exec(name) ?? LOCK_NAME.exec(name))?.[1];
    if (spoolId === undefined || spoolId === ownId) continue;
    const paths = byId.get(spoolId) ?? [];
    if (SEGMENT_NAME.test(name)) paths.push(join(folder, name));
    byId.set(spoolId, paths);
  }
  for (const [spoolId, paths] of byId) {
    const outcome = tryAcquireLock(lockPath(folder, spoolId));
    if (outcome.kind !== "taken") {
      const pid = outcome.kind === "held" ? outcome.owner.pid : undefined;
      if (paths.length > 0) log({ event: "spool_left", spoolId, files: paths.length, pid });
    } else if (paths.length > 0) yield { paths, lock: outcome.lock };
    else outcome.lock.release();
  }
}

/** Writes a file atomically, even across a power loss. It is safe to repeat, and a failure leaves nothing behind. */
export function writeAtomically(path: string, bytes: Buffer): void {
  const aside = `${path}.new`;
  const fd = openSync(aside, "w", FILE_MODE);
  try {
    writeAll(fd, bytes, writeSync);
    fsyncSync(fd);
    renameSync(aside, path);
  } catch (error) {
    removeFile(aside);
    throw error;
  } finally {
    closeSync(fd);
  }
}

export type WriteBytes = (fd: number, bytes: Buffer, offset: number) => number;

/** Writes all bytes, repeating partial writes. If it throws, any part of the bytes may have been written. */
export function writeAll(fd: number, bytes: Buffer, write: WriteBytes): void {
  for (let offset = 0; offset < bytes.length;) offset += write(fd, bytes, offset);
}

/** Throws unless a new file can be written. Leaves nothing behind. */
export function probeDiskWrite(path: string, write: WriteBytes): void {
  const fd = openSync(path, "w", FILE_MODE);
  try {
    writeAll(fd, Buffer.from("\n"), write);
  } finally {
    closeSync(fd);
    removeFile(path);
  }
}

export function removeFile(path: string): void {
  rmSync(path, { force: true });
}
