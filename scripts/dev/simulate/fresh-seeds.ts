import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { ROOT } from "../../support/root.ts";

/** Above the seeds that tests pin, and far enough below the largest seed for any range. */
const FIRST = 100_000_000;
const SPAN = 800_000_000;

/** Each commit tries other seeds, and a second run of a commit repeats them. Outside a git checkout they are fixed. */
export function firstFreshSeed(root: string = ROOT): number {
  const git = spawnSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" });
  return git.status === 0 ? FIRST + (hash("sha256", git.stdout, "buffer").readUInt32BE() % SPAN) : FIRST;
}

/** In the form that `--seeds` takes. */
export function freshSeeds(count: number): string {
  const first = firstFreshSeed();
  return `${first}..${first + count - 1}`;
}
