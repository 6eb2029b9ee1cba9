// Stores the usage of model calls that ended while the database was unavailable, as one file per job in the spool
// folder.
import { existsSync, readdirSync, readFileSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { syncFolder } from "../../shared/durable-commits.ts";
import type { convexApi, CallArgs } from "../backend/convex-functions.ts";
import { createFolder, removeFile, writeAtomically } from "../redirect/spool-files.ts";

export type CallUsage = CallArgs<typeof convexApi.gateway.settleLate> & { readonly accountId: string };

const USAGE_FILE = /^(\w+)\.usage$/;
const UNBILLED_FILE = /^\w+\.usage(?:\.damaged)?$/;

/** Other fields pass through to the mutation, which refuses any that this version does not know. */
const fileShape = z.looseObject({ accountId: z.string(), jobId: z.string() });

/** Keeps the usage of unsettled model calls in files. Every method may throw a file system error. */
export class UsageFiles {
  private readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  jobIds(): string[] {
    return this.#names().flatMap((name) => USAGE_FILE.exec(name)?.[1] ?? []);
  }

  /** Returns the age of the oldest usage file, including damaged ones, or 0 if there are none. */
  oldestAgeMs(nowMs: number): number {
    return this.#names()
      .filter((name) => UNBILLED_FILE.test(name))
      .map((name) => statSync(join(this.folder, name), { throwIfNoEntry: false })?.mtimeMs ?? nowMs)
      .reduce((oldestMs, atMs) => Math.max(oldestMs, nowMs - atMs), 0);
  }

  #names(): string[] {
    return existsSync(this.folder) ? readdirSync(this.folder) : [];
  }

  pathOf(jobId: string): string {
    return join(this.folder, `${jobId}.usage`);
  }

  /** Null if another process has just billed and removed it. A corrupt file is set aside before this throws. */
  read(jobId: string): CallUsage | null {
    try {
      return fileShape.parse(JSON.parse(readFileSync(this.pathOf(jobId), "utf8"))) as CallUsage;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
      if (!(error instanceof SyntaxError || error instanceof z.ZodError)) throw error;
      const aside = `${this.pathOf(jobId)}.damaged`;
      renameSync(this.pathOf(jobId), aside);
      throw new Error(`The file is corrupt and was moved to ${aside}: ${error.message}`, { cause: error });
    }
  }

  /** Synchronous, so that it also works while the process exits. */
  write(usage: CallUsage): void {
    createFolder(this.folder);
    writeAtomically(this.pathOf(usage.jobId), Buffer.from(JSON.stringify(usage)));
    syncFolder(this.folder);
  }

  remove(jobId: string): void {
    removeFile(this.pathOf(jobId));
  }
}
