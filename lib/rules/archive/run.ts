import { DAY_MS, MINUTE_MS } from "../../shared/durations.ts";
import { dayName } from "../../shared/instant.ts";
import {
  type ArchivedDay,
  ArchiveError,
  type DeletionBatch,
  BATCH_CHARS_MAX,
  BATCH_LINES_MAX,
  type DayFile,
  dayEndMs,
  type LinePage,
  type PageRequest,
  type DayFileRecord,
} from "./rules.ts";

/**
 * Archives one day at a time: writes the day's file, records the file on the server, then sends the file's lines back
 * so that their rows are deleted. The server deletes only rows that equal a line read from the file. The server also
 * tracks the progress, so a run can be killed at any step.
 */

/** The largest allowed difference from the server's clock. A clock that is ahead would archive rows too early. */
const CLOCK_DIFFERENCE_MS_MAX = 5 * MINUTE_MS;
/**
 * The maximum number of attempts for a request while the server prepares checkpoints. An attempt takes a few seconds,
 * so this allows about an hour.
 */
const ATTEMPTS_MAX = 1_000;

/** The server's operations. All are idempotent. */
export interface ArchiveServer {
  readonly status: () => Promise<{ nowMs: number; days: ArchivedDay[] }>;
  readonly page: (request: PageRequest) => Promise<LinePage>;
  readonly record: (file: DayFileRecord) => Promise<ArchivedDay>;
  readonly remove: (batch: DeletionBatch) => Promise<ArchivedDay>;
}

export interface ArchiveStore {
  /** Resolves once the lines are durable and have been read back. */
  write(dayMs: number, pages: AsyncIterable<string[]>): Promise<DayFile>;
  /** Throws if the file is not the recorded one, or changes while it is read. */
  read(file: DayFile): AsyncIterable<string>;
}

export interface RunOptions {
  readonly keepDays: number;
  readonly dryRun?: boolean;
  /** Abandons the file of an unfinished day, and writes the day's remaining rows to a new file. */
  readonly rewriteUnfinished?: boolean;
  nowMs(): number;
  /** `total` is null while the day is being read from the server. */
  onProgress?(dayMs: number, done: number, total: number | null): void;
  onDay?(day: ArchivedDay): void;
}

/** Runs the archive. Returns the days that were finished, or in a dry run, the days that would be. */
export async function runArchive(
  server: ArchiveServer,
  store: ArchiveStore,
  options: RunOptions,
): Promise<ArchivedDay[]> {
  const status = await server.status();
  const nowMs = options.nowMs();
  if (Math.abs(nowMs - status.nowMs) > CLOCK_DIFFERENCE_MS_MAX) {
    const [own, other] = [nowMs, status.nowMs].map((ms) => new Date(ms).toISOString());
    throw new ArchiveError(`this machine's clock (${own}) differs from the server's (${other})`);
  }
  const beforeMs = Math.min(nowMs, status.nowMs) - options.keepDays * DAY_MS;
  const next = (fromMs: number): Promise<ArchivedDay | null> =>
    copyNextDay(server, store, { fromMs, beforeMs }, options);

  const finished: ArchivedDay[] = [];
  const last = status.days.at(-1);
  let day = last !== undefined && last.doneLines < last.lines ? last : await next(dayEndMs(last));
  if (day === last && options.rewriteUnfinished && dayEndMs(last) <= beforeMs) {
    const request = { fromMs: dayEndMs(status.days.at(-2)), beforeMs: dayEndMs(last) };
    day = await copyNextDay(server, store, request, options, last);
  }
  while (day !== null && dayEndMs(day) <= beforeMs) {
    if (!options.dryRun) day = await removeDay(server, store, day, options);
    finished.push(day);
    options.onDay?.(day);
    day = await next(dayEndMs(day));
  }
  return finished;
}

async function copyNextDay(
  server: ArchiveServer,
  store: ArchiveStore,
  request: PageRequest,
  options: RunOptions,
  lost?: DayFile,
): Promise<ArchivedDay | null> {
  let page = await server.page(request);
  // A day that has no entry or job left gets an empty file.
  const { dayMs } = lost ?? page;
  if (dayMs === null) return null;
  let lines = 0;
  const pages = (async function* (): AsyncGenerator<string[]> {
    for (;;) {
      lines += page.lines.length;
      options.onProgress?.(dayMs, lines, null);
      yield page.lines;
      if (page.cursor === null) return;
      page = await server.page({ ...request, cursor: page.cursor });
      if (page.dayMs !== dayMs) throw new ArchiveError(`${dayName(dayMs)} changed while it was read`);
    }
  })();
  if (!options.dryRun)
    return await server.record({ ...(await store.write(dayMs, pages)), replaces: lost?.sha256 });
  for await (const _ of pages);
  return { dayMs, sha256: "", lines, doneLines: 0, keptLines: 0 };
}

async function removeDay(
  server: ArchiveServer,
  store: ArchiveStore,
  recorded: ArchivedDay,
  options: RunOptions,
): Promise<ArchivedDay> {
  const { dayMs, sha256 } = recorded;
  let day = recorded;
  for await (const batch of batchesOf(store.read(recorded), recorded.doneLines)) {
    for (let attempt = 0; day.doneLines <= batch.offset; attempt += 1) {
      if (attempt === ATTEMPTS_MAX)
        throw new ArchiveError(`the server is still adding up the totals of ${dayName(dayMs)}`);
      day = await server.remove({ dayMs, sha256, ...batch });
      options.onProgress?.(dayMs, day.doneLines, day.lines);
    }
  }
  return day;
}

async function* batchesOf(
  all: AsyncIterable<string>,
  from: number,
): AsyncGenerator<Pick<DeletionBatch, "offset" | "lines">> {
  let lines: string[] = [];
  let [count, offset, chars] = [0, from, 0];
  for await (const line of all) {
    count += 1;
    if (count <= from) continue;
    if (lines.length === BATCH_LINES_MAX || (lines.length > 0 && chars + line.length > BATCH_CHARS_MAX)) {
      yield { offset, lines };
      [offset, lines, chars] = [offset + lines.length, [], 0];
    }
    lines.push(line);
    chars += line.length;
  }
  if (lines.length > 0) yield { offset, lines };
}
