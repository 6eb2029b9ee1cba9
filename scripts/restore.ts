// `npm run restore -- --from FOLDER`: puts a backup in the place of a data directory. The next start audits it.
import { chmod, copyFile, mkdir, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { type Lock, lockOwner, takeLock } from "../lib/shared/file-lock.ts";
import { PRIVATE_FILE_MODE, PRIVATE_FOLDER_MODE } from "../lib/shared/private-files.ts";
import { checkBackup, type Manifest } from "./backup/files.ts";
import { CliError, runCommand, usageError } from "./support/cli.mjs";
import { beingCopied, errorCode, folderFault, isStack, openDataDir } from "./stack/data-dir.ts";
import { contentsOf, draftIn, dropDraft, exchange } from "./backup/replace-data.ts";
import { removedAfter } from "./support/interrupts.ts";
import { RESTORED_AT_FILE } from "./backup/restored-at.ts";

const OPTIONS = {
  from: { type: "string", help: "backup directory to restore" },
  "data-dir": { type: "string", default: ".holdfast", help: "data directory to restore into" },
  replace: { type: "boolean", help: "move existing data aside first" },
} as const;

const USAGE = `npm run restore -- --from FOLDER [options]: restores a backup into a data directory.
Stop Holdfast first. Every file is verified against the manifest before any change. Replaced data is kept in a
before-restore-… subdirectory. The next npm start audits the budgets and reports any repairs.`;

await runCommand("restore", USAGE, OPTIONS, async (options) => {
  if (options.from === undefined) throw usageError("--from is required: the backup directory to restore");
  const from = resolve(options.from);
  const dataDir = resolve(options["data-dir"]);
  // A large backup takes its time to be proven; who has to stop the stack first is told now.
  requireStopped(dataDir);
  const manifest = await checkBackup(from);
  openDataDir(dataDir);
  const lock = lockDataDir(dataDir);
  try {
    const aside = `before-restore-${new Date().toISOString().replaceAll(":", "-")}`;
    const wasEmpty = await putIn(dataDir, { from, manifest, aside, replaces: options.replace });
    if (!wasEmpty) console.log(`previous data: ${join(dataDir, aside)}`);
  } finally {
    lock.release();
  }
  console.log(
    `${dataDir}: restored the backup from ${manifest.madeAt}, ${manifest.files.length} files. The next start audits the budgets.`,
  );
  return 0;
});

function requireStopped(dataDir: string): void {
  const owner = lockOwner(lockPath(dataDir));
  if (owner === null) return;
  if (!isStack(owner)) throw beingCopied(dataDir, owner);
  throw new CliError(`Holdfast is running on ${dataDir} (process ${owner.pid}); stop it first`);
}

/** Nobody starts on a directory whose contents are being exchanged. */
function lockDataDir(dataDir: string): Lock {
  const outcome = takeLock(lockPath(dataDir));
  if (outcome.kind === "taken") return outcome.lock;
  requireStopped(dataDir);
  throw new CliError(`cannot lock ${dataDir}; try again`);
}

function lockPath(dataDir: string): string {
  return join(dataDir, "supervisor.lock");
}

interface Restoring {
  readonly from: string;
  readonly manifest: Manifest;
  readonly aside: string;
  readonly replaces: boolean;
}

/** Returns whether the directory was empty. */
async function putIn(dataDir: string, { from, manifest, aside, replaces }: Restoring): Promise<boolean> {
  const isEmpty = (): boolean => {
    const empty = contentsOf(dataDir).length === 0;
    if (empty || replaces) return empty;
    throw new CliError(
      `${dataDir} is not empty; choose another --data-dir, or use --replace to move its contents aside`,
    );
  };
  isEmpty();
  const draft = draftIn(dataDir);
  dropDraft(dataDir);
  return await removedAfter(draft, async () => {
    try {
      for (const { path } of manifest.files) await copyClosed(join(from, path), join(draft, path));
      await writeFile(join(draft, RESTORED_AT_FILE), `${new Date().toISOString()}\n`, {
        mode: PRIVATE_FILE_MODE,
        flush: true,
      });
      // Copying took its time, and not everybody asks for the lock.
      const wasEmpty = isEmpty();
      exchange(dataDir, aside);
      return wasEmpty;
    } catch (cause) {
      if (errorCode(cause) === undefined) throw cause;
      throw new CliError(`cannot restore into ${dataDir}: ${folderFault(cause)}; the data is unchanged`, {
        cause,
      });
    }
  });
}

async function copyClosed(from: string, to: string): Promise<void> {
  await mkdir(dirname(to), { recursive: true, mode: PRIVATE_FOLDER_MODE });
  await copyFile(from, to);
  await chmod(to, PRIVATE_FILE_MODE);
}
