import { type Infer, v } from "convex/values";
import { DAY_MS } from "../../shared/durations.ts";

/**
 * The minimum age in days of rows to archive. It exceeds every period for which recent rows are read: 35 days for
 * backdating, 31 for a cycle, 30 for estimates and 28 for a job.
 */
export const KEEP_DAYS_MIN = 40;

/**
 * The maximum number of archive file lines in one deletion batch. Each line takes about 12 of the 4,096 reads that
 * Convex allows a function.
 */
export const BATCH_LINES_MAX = 200;
/**
 * The maximum number of characters in one deletion batch. This also bounds the batch's `draws` rows (what entries took
 * from grants and cap windows), each of which takes two reads.
 */
export const BATCH_CHARS_MAX = 160_000;

export const archiveFields = {
  /** The start of the UTC day on which the rows were created. */
  dayMs: v.number(),
  sha256: v.string(),
  lines: v.number(),
  /** How many lines have been processed, with their rows deleted or kept. The day is finished when this equals `lines`. */
  doneLines: v.number(),
  keptLines: v.number(),
};
export const archivedDayValidator = v.object(archiveFields);
export type ArchivedDay = Infer<typeof archivedDayValidator>;

export const linePageValidator = v.object({
  /** Null if no day is left. */
  dayMs: v.union(v.number(), v.null()),
  lines: v.array(v.string()),
  cursor: v.union(v.string(), v.null()),
});
export type LinePage = Infer<typeof linePageValidator>;

export const pageRequestValidator = v.object({
  /** The end of the previous archived day, or 0. */
  fromMs: v.number(),
  beforeMs: v.number(),
  cursor: v.optional(v.string()),
});
export type PageRequest = Infer<typeof pageRequestValidator>;

const dayFileValidator = archivedDayValidator.pick("dayMs", "sha256", "lines");
export type DayFile = Infer<typeof dayFileValidator>;

export const dayFileRecordValidator = v.object({
  ...dayFileValidator.fields,
  /** When an unfinished day is rewritten, the SHA-256 of its lost file. */
  replaces: v.optional(v.string()),
});
export type DayFileRecord = Infer<typeof dayFileRecordValidator>;

export const deletionBatchValidator = v.object({
  dayMs: v.number(),
  sha256: v.string(),
  /** How many lines of the file precede these. */
  offset: v.number(),
  lines: v.array(v.string()),
});
export type DeletionBatch = Infer<typeof deletionBatchValidator>;

/** The end of an archived day, where the next day's rows start. 0 if there is no day. */
export const dayEndMs = (day: { readonly dayMs: number } | null | undefined): number =>
  day ? day.dayMs + DAY_MS : 0;

/** Stops a run. Its message names the cause. */
export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
}
