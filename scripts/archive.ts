// `npm run archive -- --to DIR --keep-days N`: moves a running server's old entries and jobs to files.
import { apiServer } from "../lib/archive/api-server.ts";
import { ArchiveFolder } from "../lib/archive/folder.ts";
import { ArchiveError, dayName, KEEP_DAYS_MIN } from "../lib/archive/rules.ts";
import { type ArchiveServer, runArchive } from "../lib/archive/run.ts";
import { createApiClient, mustCall } from "./support/api-client.mjs";
import { CliError, runCommand, usageError } from "./support/cli.mjs";
import { barLine } from "./support/progress.mjs";
import { operatorKey, SERVER_OPTIONS, serverUrl } from "./support/server-options.ts";

const OPTIONS = {
  to: { type: "string", help: "folder for the files, one per day" },
  "keep-days": {
    type: "integer",
    minimum: KEEP_DAYS_MIN,
    help: `days that stay in the database; at least ${KEEP_DAYS_MIN}`,
  },
  "dry-run": { type: "boolean", help: "count the records, but write and delete nothing" },
  verify: { type: "boolean", help: "only compare every archived day's file with its recorded SHA-256" },
  ...SERVER_OPTIONS,
} as const;

const USAGE = `npm run archive -- --to DIR --keep-days N [options]: moves older entries and jobs from the database to files.
Statements and totals stay. Archived usage cannot be refunded, and its idempotency keys can be used again.
It is safe to stop and repeat. Without --data-dir, the operator key is read from HOLDFAST_OPERATOR_KEY if that is set.`;

await runCommand("archive", USAGE, OPTIONS, async (options) => {
  const { to, verify, "keep-days": keepDays, "dry-run": dryRun } = options;
  if (!to) throw usageError("--to is required (see --help)");
  if (keepDays === undefined && !verify) throw usageError("--keep-days is required (see --help)");
  if (keepDays !== undefined && verify) throw usageError("--verify archives nothing, so omit --keep-days");
  const token = operatorKey(options["data-dir"]);
  const url = serverUrl(options.url);
  const client = createApiClient({ url, connections: 1, timeoutMs: 60_000, retrySeconds: 10 });
  const server = apiServer((method, path, body) => mustCall(client, { method, path, token, body }));
  const folder = new ArchiveFolder(to);
  try {
    return await (keepDays === undefined
      ? verifyAll(server, folder)
      : archive(server, folder, keepDays, dryRun));
  } catch (cause) {
    const isFileError = cause instanceof Error && "syscall" in cause;
    if (!isFileError && !(cause instanceof ArchiveError)) throw cause;
    const reason = isFileError ? `cannot use ${to} (${cause.message})` : cause.message;
    throw new CliError(`${reason}. It is safe to run the command again`, { cause });
  } finally {
    showProgress("");
    client.close();
  }
});

async function archive(
  server: ArchiveServer,
  folder: ArchiveFolder,
  keepDays: number,
  dryRun: boolean,
): Promise<number> {
  const lock = dryRun ? null : await folder.lock();
  try {
    const days = await runArchive(server, folder, {
      keepDays,
      dryRun,
      nowMs: Date.now,
      onProgress: (dayMs, done, total) =>
        showProgress(
          `${dayName(dayMs)}  ${total === null ? `reading ${done}` : `deleting ${barLine(done, total)}`}`,
        ),
      onDay({ dayMs, lines, doneLines, keptLines }) {
        showProgress("");
        const done = `${lines} archived, ${lines - keptLines} deleted, ${keptLines} kept`;
        console.log(`${dayName(dayMs)}  ${dryRun ? `${lines - doneLines} to archive` : done}`);
      },
    });
    if (days.length === 0) console.log(`Nothing older than ${keepDays} days is left to archive.`);
    if (dryRun) console.log("Dry run: nothing was changed.");
    return 0;
  } finally {
    lock?.release();
  }
}

async function verifyAll(server: ArchiveServer, folder: ArchiveFolder): Promise<number> {
  const { days } = await server.status();
  let intact = 0;
  for (const day of days) {
    const fault = await folder.faultOf(day);
    console.log(`${dayName(day.dayMs)}  ${fault ?? "ok"}`);
    if (fault === null) intact += 1;
  }
  console.log(`Intact files: ${intact} of ${days.length}.`);
  return intact === days.length ? 0 : 1;
}

function showProgress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r${text}\u001B[K`);
}
