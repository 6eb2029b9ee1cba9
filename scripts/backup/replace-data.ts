// Puts other contents into a data directory. The directory itself stays: it may be a volume of its own, which cannot be
// renamed, and its lock is in it.
import { existsSync, mkdirSync, readdirSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PRIVATE_FOLDER_MODE } from "../../lib/shared/private-files.ts";
import { ENGINE_FILE } from "./files.ts";

const DRAFT = "restore.part";
/** Out first and in last: while it is missing beside a draft, the exchange is not done. */
const LAST = "server-secret";
/** All that a replica replaces. */
const DATABASE = /^(?:convex\.(?:sqlite.*|flushed)|litestream|restored-at)$/;
/** What is no part of an installation: locks, what tries them, earlier contents, and what a file system keeps for itself. */
const STAYS =
  /^(?:(?:supervisor|build)\.lock(?:\..+)?|write-test\..+|restore\.part|before-restore-.+|lost\+found)$/;

/** Where the new contents are gathered: on the same disk, so that they only have to be renamed. */
export const draftIn = (dataDir: string): string => join(dataDir, DRAFT);

/** The names of what a data directory holds. */
export const contentsOf = (dataDir: string): string[] =>
  readdirSync(dataDir).filter((name) => !STAYS.test(name));

export const databaseFilesOf = (dataDir: string): string[] =>
  readdirSync(dataDir).filter((name) => DATABASE.test(name));

/** Whether a process was killed, or the power went, while the contents were exchanged. */
export const isHalfExchanged = (dataDir: string): boolean =>
  existsSync(draftIn(dataDir)) && !existsSync(join(dataDir, LAST));

/** Removes what a restore had copied when it was cut off, before it changed anything. Returns whether there was any. */
export function dropDraft(dataDir: string): boolean {
  const draft = draftIn(dataDir);
  const isThere = existsSync(draft);
  rmSync(draft, { recursive: true, force: true });
  return isThere;
}

/** Moves `replaced` into the folder `aside` of the directory, and the draft into its place: all of it, or nothing. */
export function exchange(dataDir: string, aside: string, replaced = contentsOf(dataDir)): void {
  const old = replaced.toSorted(lastToEnd).toReversed();
  const fresh = readdirSync(draftIn(dataDir)).toSorted(lastToEnd);
  const asidePath = join(dataDir, aside);
  if (old.length > 0) mkdirSync(asidePath, { mode: PRIVATE_FOLDER_MODE });
  try {
    moveAll([
      ...old.map((name): Move => [join(dataDir, name), join(asidePath, name)]),
      ...fresh.map((name): Move => [join(draftIn(dataDir), name), join(dataDir, name)]),
    ]);
  } catch (error) {
    if (old.length > 0) rmdirSync(asidePath);
    throw error;
  }
}

/** Then the database, so that it is never in place without its log or the time of its restore. */
const rank = (name: string): number => [ENGINE_FILE, LAST].indexOf(name);
const lastToEnd = (a: string, b: string): number => rank(a) - rank(b);

type Move = readonly [from: string, to: string];

function moveAll(moves: readonly Move[]): void {
  const done: Move[] = [];
  try {
    for (const move of moves) {
      renameSync(...move);
      done.push(move);
    }
  } catch (error) {
    for (const [from, to] of done.toReversed()) renameSync(to, from);
    throw error;
  }
}
