// Copies the databases for a backup: through the processes that have them open, or from the files if the stack is
// stopped.
import { once } from "node:events";
import { existsSync, rmSync, statSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { StateFileError, Storage as EmulatorStorage } from "../../lib/emulators/kinde/storage.ts";
import { StorageError } from "../../lib/local-convex/errors.ts";
import { checkDatabaseFile } from "../../lib/local-convex/database-file.ts";
import { flushRecordPath } from "../../lib/local-convex/flush-record.ts";
import { Storage as EngineStorage } from "../../lib/local-convex/storage.ts";
import { type Lock, type LockOwner, tryAcquireLock } from "../../lib/shared/file-lock.ts";
import { EMULATOR_FILE, ENGINE_FILE } from "./files.ts";
import { CliError } from "../support/cli.ts";
import { copyInProgressError, isHeldByServer } from "../stack/data-dir.ts";
import { openSecrets } from "../stack/secrets.ts";
import { backupKeyOf } from "../stack/processes.ts";

/** A copy has no overall timeout. It fails only if its output file does not change for this long. */
const STALL_TIMEOUT_MS = 10 * 60_000;

export interface BackupSources {
  readonly isRunning: boolean;
  /** Copies the database to a new file. Returns false if the data directory has no such database. */
  copyEngine(file: string): Promise<boolean>;
  copyEmulator(file: string): Promise<boolean>;
  close(): void;
}

/** Throws CliError if the stack is starting or stopping, or if another command has locked the data directory. */
export function openBackupSources(dataDir: string): BackupSources {
  const outcome = tryAcquireLock(join(dataDir, "supervisor.lock"));
  if (outcome.kind === "contended") throw new CliError(`cannot lock ${dataDir}; try again`);
  if (outcome.kind === "taken") return withCopyCheck(dataDir, stoppedSources(dataDir, outcome.lock));
  // A running server records its databases' addresses in the lock file, but other commands do not. Without the
  // addresses, the backup would silently lack the databases.
  if (!isHeldByServer(outcome.owner)) throw copyInProgressError(dataDir, outcome.owner);
  return withCopyCheck(dataDir, runningSources(dataDir, outcome.owner));
}

/**
 * Wraps `sources` so that this process verifies the copy of the engine's database. The check can be long, and would
 * block the running engine if it ran there.
 */
function withCopyCheck(dataDir: string, sources: BackupSources): BackupSources {
  return {
    ...sources,
    async copyEngine(file) {
      const isCopied = await sources.copyEngine(file);
      if (isCopied) checkDatabaseCopy(file, join(dataDir, ENGINE_FILE));
      return isCopied;
    },
  };
}

/**
 * Verifies every page of a copied database, whatever its size. The CliError that it throws names `source`, not the
 * copy.
 */
export function checkDatabaseCopy(file: string, source: string): void {
  try {
    checkDatabaseFile(file, "copy");
  } catch (cause) {
    if (!(cause instanceof StorageError)) throw cause;
    throw new CliError(cause.message.replace(file, source), { cause });
  } finally {
    // SQLite creates these files even for a read.
    for (const suffix of ["-wal", "-shm"]) rmSync(`${file}${suffix}`, { force: true });
  }
}

function runningSources(dataDir: string, { note }: LockOwner): BackupSources {
  const secrets = openSecrets(dataDir);
  const ask = async (
    what: string,
    url: unknown,
    path: string,
    key: string,
    file: string,
  ): Promise<boolean> => {
    if (typeof url !== "string" || url === "") return false;
    await post(what, `${url}${path}`, key, file);
    return true;
  };
  return {
    isRunning: true,
    copyEngine: (file) => ask("local-convex", note["engineUrl"], "/api/backup", backupKeyOf(secrets), file),
    copyEmulator: (file) =>
      ask("the Kinde emulator", note["emulatorUrl"], "/control/backup", secrets.kindeControlKey, file),
    close: () => undefined,
  };
}

function stoppedSources(dataDir: string, lock: Lock): BackupSources {
  return {
    isRunning: false,
    async copyEngine(file) {
      const source = join(dataDir, ENGINE_FILE);
      if (!existsSync(source) && !existsSync(flushRecordPath(source))) return false;
      return await withCliErrors(async () => {
        const storage = EngineStorage.open(source);
        try {
          await storage.copyTo(file, () => undefined);
        } finally {
          storage.close();
        }
      });
    },
    async copyEmulator(file) {
      const source = join(dataDir, EMULATOR_FILE);
      if (!existsSync(source)) return false;
      return await withCliErrors(() => {
        const storage = EmulatorStorage.open(source);
        try {
          storage.copyTo(file);
        } finally {
          storage.close();
        }
      });
    },
    close: () => lock.release(),
  };
}

/**
 * Runs `work` and converts a storage error into a CliError, because an unreadable or unwritable file is a problem for
 * the user to fix.
 */
async function withCliErrors(work: () => void | Promise<void>): Promise<true> {
  try {
    await work();
    return true;
  } catch (cause) {
    if (!(cause instanceof StorageError || cause instanceof StateFileError)) throw cause;
    throw new CliError(cause.message, { cause });
  }
}

/**
 * Asks a running process to copy its database to `file`. The response starts only when the copy is complete, so this
 * avoids `fetch`, which times out after five minutes without a response.
 */
async function post(what: string, url: string, key: string, file: string): Promise<void> {
  let response: IncomingMessage;
  let text: string;
  const stalled = new AbortController();
  let changedAtMs: number | undefined;
  const watch = setInterval(() => {
    const before = changedAtMs;
    changedAtMs = statSync(`${file}.part`, { throwIfNoEntry: false })?.mtimeMs;
    if (changedAtMs === before) stalled.abort();
  }, STALL_TIMEOUT_MS);
  try {
    const outgoing = request(url, {
      method: "POST",
      headers: { authorization: `Bearer ${key}`, "content-type": "application/json" },
      signal: stalled.signal,
    });
    outgoing.end(JSON.stringify({ file }));
    [response] = (await once(outgoing, "response")) as [IncomingMessage];
    text = await textOf(response);
  } catch (cause) {
    if (stalled.signal.aborted)
      throw new CliError(
        `${what} wrote nothing to the backup for ${STALL_TIMEOUT_MS / 60_000} minutes; check the disk and the server's log`,
        { cause },
      );
    throw new CliError(`${what} did not respond; if Holdfast is still starting, try again`, { cause });
  } finally {
    clearInterval(watch);
  }
  if (response.statusCode !== 200) {
    throw new CliError(`${what} failed to copy its data (${response.statusCode}): ${text.slice(0, 300)}`);
  }
}
