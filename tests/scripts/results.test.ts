import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { savedRuns, saveRun, stampNow } from "../../scripts/support/results.ts";

let root = "";
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "holdfast-results-"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function git(...args: string[]): string {
  const who = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"];
  return execFileSync("git", [...who, ...args], { cwd: root, encoding: "utf8" }).trim();
}

test("a stamp names the commit, and counts edited sources but not saved runs as changes", () => {
  git("init", "-q");
  expect(stampNow(root).commit).toBe("unknown");
  writeFileSync(join(root, "gate.ts"), "before");
  git("add", "-A");
  git("commit", "-q", "-m", "one");
  const commit = git("rev-parse", "--short", "HEAD");
  saveRun("chaos", {}, root);
  expect(stampNow(root).commit).toBe(commit);
  writeFileSync(join(root, "gate.ts"), "after");
  expect(stampNow(root).commit).toBe(`${commit} with changes`);
});

test("the latest saved run of each command is kept", () => {
  expect(savedRuns(root)).toEqual({});
  saveRun("chaos", { seed: 1 }, root);
  saveRun("soak", { days: 3 }, root);
  saveRun("chaos", { seed: 2 }, root);
  expect(savedRuns(root)).toEqual({ chaos: { seed: 2 }, soak: { days: 3 } });
});
