import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { ROOT } from "../../support/root.ts";

/**
 * The range from which new seeds are picked. It starts at the first simulator seed that has every kind of step, and ends far enough below
 * the maximum seed for any number of consecutive seeds to fit.
 */
const FIRST = 1_080_000_000;
const SPAN = 9_000_000;

/**
 * Derives a starting seed from the current git commit. Each commit therefore tests new seeds, and a rerun repeats them.
 * Outside a git checkout the seed is constant.
 */
export function firstSeedForCommit(root: string = ROOT): number {
  const git = spawnSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" });
  return git.status === 0 ? FIRST + (hash("sha256", git.stdout, "buffer").readUInt32BE() % SPAN) : FIRST;
}

/** Returns a range of `count` seeds derived from the current git commit, in the format of `--seeds`. */
export function seedRangeForCommit(count: number): string {
  const first = firstSeedForCommit();
  return `${first}..${first + count - 1}`;
}
