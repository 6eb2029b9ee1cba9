// Where the databases of a backup come from: the processes that have them open, or the files when nothing runs.
import { once } from "node:events";
import { existsSync, rmSync, statSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { StateFileError, Storage as EmulatorStorage } from "../../lib/emulators/kinde/storage.ts";
import { StorageError } from "../../lib/local-convex/errors.ts";
import { checkFile } from "../../lib/local-convex/database-file.ts";
import { flushRecordPath } from "../../lib/local-convex/flush-record.ts";
import { Storage as EngineStorage } from "../../lib/local-convex/storage.ts";
import { type Lock, type LockOwner, takeLock } from "../../lib/shared/file-lock.ts";
import { EMULATOR_FILE, ENGINE_FILE } from "./files.ts";
import { CliError } from "../support/cli.mjs";
import { beingCopied, isStack } from "../stack/data-dir.ts";
import { openSecrets } from "../stack/secrets.ts";
import { backupKeyOf } from "../stack/processes.ts";

/** A copy may take any time, as long as its file changes this often. */
const PROGRESS_EVERY_MS = 10 * 60_000;

export interface Sources {
  readonly isRunning: boolean;
  /** Writes a copy into a new file; false when this data directory has none. */
  copyEngine(file: string): Promise<boolean>;
  copyEmulator(file: string): Promise<boolean>;
  close(): void;
}

/** Throws CliError when the stack is just starting or ending, or somebody else holds the files. */
export function openSources(dataDir: string): Sources {
  const outcome = takeLock(join(dataDir, "supervisor.lock"));
  if (outcome.kind === "contended") throw new CliError(`cannot lock ${dataDir}; try again`);
  if (outcome.kind === "taken") return checking(dataDir, stopped(dataDir, outcome.lock));
  // A stack says where its databases answer. Without that a copy would lack them and look whole.
  if (!isStack(outcome.owner)) throw beingCopied(dataDir, outcome.owner);
  return checking(dataDir, running(dataDir, outcome.owner));
}

/** Looks at the copy here: a large one takes a while, for which the running engine would answer nobody. */
function checking(dataDir: string, sources: Sources): Sources {
  return {
    ...sources,
    async copyEngine(file) {
      const isCopied = await sources.copyEngine(file);
      if (isCopied) checkCopy(file, join(dataDir, ENGINE_FILE));
      return isCopied;
    },
  };
}

/** Reads every page, whatever the size. Throws CliError, which calls the database that was copied `source`. */
export function checkCopy(file: string, source: string): void {
  try {
    checkFile(file, "copy");
  } catch (cause) {
    if (!(cause instanceof StorageError)) throw cause;
    throw new CliError(cause.message.replace(file, source), { cause });
  } finally {
    // Also a reader makes them.
    for (const suffix of ["-wal", "-shm"]) rmSync(`${file}${suffix}`, { force: true });
  }
}

function running(dataDir: string, { note }: LockOwner): Sources {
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

function stopped(dataDir: string, lock: Lock): Sources {
  return {
    isRunning: false,
    async copyEngine(file) {
      const source = join(dataDir, ENGINE_FILE);
      if (!existsSync(source) && !existsSync(flushRecordPath(source))) return false;
      return await explained(async () => {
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
      return await explained(() => {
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

/** A file that cannot be read or written is for the person at the terminal to mend. */
async function explained(work: () => void | Promise<void>): Promise<true> {
  try {
    await work();
    return true;
  } catch (cause) {
    if (!(cause instanceof StorageError || cause instanceof StateFileError)) throw cause;
    throw new CliError(cause.message, { cause });
  }
}

/** Not with `fetch`: it gives up after five minutes without an answer, and none begins before the copy is whole. */
async function post(what: string, url: string, key: string, file: string): Promise<void> {
  let response: IncomingMessage;
  let text: string;
  const stalled = new AbortController();
  let changedAtMs: number | undefined;
  const watch = setInterval(() => {
    const before = changedAtMs;
    changedAtMs = statSync(`${file}.part`, { throwIfNoEntry: false })?.mtimeMs;
    if (changedAtMs === before) stalled.abort();
  }, PROGRESS_EVERY_MS);
  try {
    const asked = request(url, {
      method: "POST",
      headers: { authorization: `Bearer ${key}`, "content-type": "application/json" },
      signal: stalled.signal,
    });
    asked.end(JSON.stringify({ file }));
    [response] = (await once(asked, "response")) as [IncomingMessage];
    text = await textOf(response);
  } catch (cause) {
    if (stalled.signal.aborted)
      throw new CliError(
        `${what} wrote nothing to the backup for ${PROGRESS_EVERY_MS / 60_000} minutes; check the disk and the server's log`,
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
