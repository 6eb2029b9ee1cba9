// `npm run export -- --to snapshot.zip`: the embedded database as a snapshot for `npx convex import`.
import { createWriteStream, existsSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import { StorageError } from "../lib/local-convex/errors.ts";
import { Storage } from "../lib/local-convex/storage.ts";
import { type Lock, tryAcquireLock } from "../lib/shared/file-lock.ts";
import { PRIVATE_FILE_MODE } from "../lib/shared/private-files.ts";
import { EMULATOR_FILE, ENGINE_FILE, listSpoolSegments } from "./backup/files.ts";
import { isRestoreIncomplete } from "./backup/replace-data.ts";
import { unfinishedWork, writeSnapshot } from "./backup/snapshot.ts";
import {
  copyInProgressError,
  errorCode,
  describeFileError,
  isHeldByServer,
  requireDataOwner,
} from "./stack/data-dir.ts";
import { requireSqlite } from "./stack/preflight.ts";
import { CliError, runCommand, usageError } from "./support/cli.ts";
import { withFolderCleanup } from "./support/interrupts.ts";

const OPTIONS = {
  to: { type: "string", help: "the .zip file to create" },
  "data-dir": { type: "string", default: ".holdfast", help: "the data directory to export" },
} as const;

const USAGE = `npm run export -- --to snapshot.zip [options]: exports the database for npx convex import.
Stop Holdfast first. Document ids are kept. The file contains customer data and webhook secrets.`;

const FINISH_FIRST =
  "run Holdfast without traffic for three minutes, resolve any review of background work, stop it and export again";

await runCommand("export", USAGE, OPTIONS, async (options) => {
  if (!options.to?.endsWith(".zip")) throw usageError("--to must name a file that ends in .zip");
  const to = resolve(options.to);
  const dataDir = resolve(options["data-dir"]);
  requireDataOwner(dataDir);
  if (!existsSync(join(dataDir, ENGINE_FILE)))
    throw new CliError(`${dataDir} has no database; check --data-dir`);
  if (existsSync(to)) throw new CliError(`${to} already exists; choose another name`);
  requireSqlite();

  const lock = lockStopped(dataDir);
  try {
    if (isRestoreIncomplete(dataDir))
      throw new CliError(`a restore into ${dataDir} was interrupted; repeat it first`);
    if (listSpoolSegments(dataDir).length > 0)
      throw new CliError(`the spool has clicks or usage that are not in the database; ${FINISH_FIRST}`);
    const counts = await exportDatabase(join(dataDir, ENGINE_FILE), to);
    for (const [table, count] of counts)
      if (count > 0) console.log(`${String(count).padStart(10)}  ${table}`);
    console.log(`Wrote ${counts.size} tables to ${to}. Keep this server stopped after the import.`);
    if (existsSync(join(dataDir, EMULATOR_FILE))) {
      console.log("Users of the Kinde emulator do not exist in a tenant and will not be able to sign in.");
    }
    return 0;
  } catch (cause) {
    if (cause instanceof StorageError) throw new CliError(cause.message, { cause });
    if (errorCode(cause) === undefined) throw cause;
    throw new CliError(`${to} cannot be written: ${describeFileError(cause)}`, { cause });
  } finally {
    lock.release();
  }
});

/** Locks the data directory, and throws if the server is running, because a snapshot would miss any later usage. */
function lockStopped(dataDir: string): Lock {
  const outcome = tryAcquireLock(join(dataDir, "supervisor.lock"));
  if (outcome.kind === "taken") return outcome.lock;
  if (outcome.kind === "contended") throw new CliError(`cannot lock ${dataDir}; try again`);
  if (!isHeldByServer(outcome.owner)) throw copyInProgressError(dataDir, outcome.owner);
  throw new CliError(`Holdfast is running on ${dataDir} (process ${outcome.owner.pid}); stop it first`);
}

async function exportDatabase(file: string, to: string): Promise<Map<string, number>> {
  const storage = Storage.open(file);
  try {
    const unfinished = unfinishedWork(storage);
    if (unfinished.length > 0)
      throw new CliError(`scheduled work would be lost (${unfinished.join(", ")}); ${FINISH_FIRST}`);
    const draft = `${to}.${process.pid}.part`;
    return await withFolderCleanup(draft, async () => {
      const counts = await writeSnapshot(
        storage,
        createWriteStream(draft, { mode: PRIVATE_FILE_MODE, flush: true }),
      );
      renameSync(draft, to);
      return counts;
    });
  } finally {
    storage.close();
  }
}
