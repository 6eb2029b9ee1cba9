import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { commitName } from "../../scripts/support/commit.ts";

const RESULTS = ["scripts/bench/results.json", "scripts/soak/RESULTS.md", "app/(site)/figures.json"];
const SOURCES = ["lib/gate.ts", "scripts/bench/gate.ts", "app/(site)/page.tsx"];

let root = "";
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "holdfast-commit-"));
  git("init", "-q");
  for (const path of [...RESULTS, ...SOURCES]) write(path, "before");
  commit();
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function git(...args: string[]): string {
  const who = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"];
  return execFileSync("git", [...who, ...args], { cwd: root, encoding: "utf8" }).trim();
}

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

function commit(): string {
  git("add", "-A");
  git("commit", "-q", "-m", "one");
  return git("rev-parse", "--short", "HEAD");
}

test("results that were saved since the commit are no change of what runs", () => {
  for (const path of RESULTS) write(path, "after");
  expect(commitName(root)).toBe(git("rev-parse", "--short", "HEAD"));
});

test.each(SOURCES)("a change of %s is one", (path) => {
  write(path, "after");
  expect(commitName(root)).toBe(`${git("rev-parse", "--short", "HEAD")} with changes`);
});
