// The usage of model calls that ended while the database was away, as one file per job in the spool folder.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { syncFolder } from "../../shared/durable-commits.ts";
import type { convexApi, Sent } from "../backend/convex-functions.ts";
import { createFolder, removeFile, writeWhole } from "../redirect/spool-files.ts";

export type CallUsage = Sent<typeof convexApi.gateway.settleLate> & { readonly accountId: string };

const USAGE_FILE = /^(\w+)\.usage$/;

/** Other fields pass through to the mutation, which refuses any that this version does not know. */
const fileShape = z.looseObject({ accountId: z.string(), jobId: z.string() });

/** Each method throws the file system's errors. */
export class UsageFiles {
  constructor(private readonly folder: string) {}

  jobIds(): string[] {
    if (!existsSync(this.folder)) return [];
    return readdirSync(this.folder).flatMap((name) => USAGE_FILE.exec(name)?.[1] ?? []);
  }

  pathOf(jobId: string): string {
    return join(this.folder, `${jobId}.usage`);
  }

  /** Null if another process has just billed and removed it. */
  read(jobId: string): CallUsage | null {
    try {
      return fileShape.parse(JSON.parse(readFileSync(this.pathOf(jobId), "utf8"))) as CallUsage;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
      throw error;
    }
  }

  /** Synchronous, so that it also works while the process exits. */
  write(usage: CallUsage): void {
    createFolder(this.folder);
    writeWhole(this.pathOf(usage.jobId), Buffer.from(JSON.stringify(usage)));
    syncFolder(this.folder);
  }

  remove(jobId: string): void {
    removeFile(this.pathOf(jobId));
  }
}
