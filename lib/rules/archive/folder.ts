import { createHash } from "node:crypto";
import { createReadStream, createWriteStream, existsSync, statSync } from "node:fs";
import { mkdir, open, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import { type Lock, tryAcquireLock } from "../../shared/file-lock.ts";
import { dayName } from "../../shared/instant.ts";
import { PRIVATE_FILE_MODE, PRIVATE_FOLDER_MODE } from "../../shared/private-files.ts";
import { ArchiveError, type DayFile } from "./rules.ts";
import type { ArchiveStore } from "./run.ts";

/** One compressed file per day. A file gets its name only when it is complete, and is never overwritten. */
export class ArchiveFolder implements ArchiveStore {
  private readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** Creates the folder, and locks it against other runs. */
  async lock(): Promise<Lock> {
    const path = resolve(this.path);
    const created = await mkdir(path, { recursive: true, mode: PRIVATE_FOLDER_MODE });
    // Flush the parent of each new folder, so that a power failure cannot lose the folder and its files.
    for (let each = path; each.length >= (created?.length ?? Infinity); each = dirname(each))
      await flush(dirname(each));
    const outcome = tryAcquireLock(join(path, "archive.lock"));
    if (outcome.kind !== "taken") throw new ArchiveError(`another run is writing to ${path}`);
    return outcome.lock;
  }

  async write(dayMs: number, pages: AsyncIterable<string[]>): Promise<DayFile> {
    const file = this.fileOf(dayMs);
    const partial = `${file}.partial`;
    const written = createHash("sha256");
    let lines = 0;
    async function* texts(): AsyncGenerator<string> {
      for await (const page of pages) {
        const text = page.map((line) => `${line}\n`).join("");
        written.update(text);
        lines += page.length;
        yield text;
      }
    }
    try {
      await pipeline(texts, createGzip(), createWriteStream(partial, { mode: PRIVATE_FILE_MODE }));
      // The file may already exist without the server's record of it, after a killed run or a restored backup.
      const copy = existsSync(file) ? file : partial;
      await flush(copy);
      if ((await sha256Of(textOf(copy))) !== written.digest("hex"))
        throw new ArchiveError(
          `${copy} differs from that day's rows in the database; move it to another folder and keep it, because it may be the only copy of some rows`,
        );
      if (copy === partial) await rename(partial, file);
      await flush(this.path);
    } finally {
      await rm(partial, { force: true });
    }
    return { dayMs, lines, sha256: await sha256Of(createReadStream(file)) };
  }

  async *read(recorded: DayFile): AsyncGenerator<string> {
    const file = this.fileOf(recorded.dayMs);
    const version = versionOf(file);
    const problem = await this.verifyFile(recorded);
    if (problem !== null)
      throw new ArchiveError(`${problem}; put the original back, or use --rewrite-unfinished if it is lost`);
    let rest = "";
    for await (const text of textOf(file)) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        // An open file stays readable after it is deleted, so check that it is still in place.
        if (versionOf(file) !== version) throw new ArchiveError(`${file} changed while it was read`);
        yield line;
      }
    }
  }

  /** Checks a day's file against its recorded hash. Returns the problem, or null. */
  async verifyFile({ dayMs, sha256 }: DayFile): Promise<string | null> {
    const file = this.fileOf(dayMs);
    if (!existsSync(file)) return `${file} is missing`;
    const isSame = (await sha256Of(createReadStream(file))) === sha256;
    return isSame ? null : `${file} has changed: its SHA-256 was ${sha256}`;
  }

  private fileOf(dayMs: number): string {
    return join(this.path, `${dayName(dayMs)}.ndjson.gz`);
  }
}

function versionOf(file: string): string | undefined {
  const stats = statSync(file, { throwIfNoEntry: false });
  return stats && `${stats.ino} ${stats.size} ${stats.mtimeMs}`;
}

async function* textOf(file: string): AsyncGenerator<string> {
  const [source, text] = [createReadStream(file), createGunzip().setEncoding("utf8")];
  try {
    yield* source.on("error", (error) => text.destroy(error)).pipe(text);
  } catch (cause) {
    throw new ArchiveError(`${file} cannot be read (${(cause as Error).message})`, { cause });
  } finally {
    source.destroy();
  }
}

async function sha256Of(chunks: AsyncIterable<string | Buffer>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest("hex");
}

async function flush(path: string): Promise<void> {
  const handle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
