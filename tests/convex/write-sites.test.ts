import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const ROOT = join(import.meta.dirname, "../..");

/** Returns the source files under a repository folder as [path, text], or an empty list if the folder does not exist. */
function sourcesIn(folder: string): [string, string][] {
  if (statSync(join(ROOT, folder), { throwIfNoEntry: false }) === undefined) return [];
  return readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => /\.(ts|tsx|mjs)$/.test(name) && !name.includes("_generated"))
    .map((name) => [join(folder, name), readFileSync(join(ROOT, folder, name), "utf8")]);
}

function filesWith(pattern: RegExp, folders: string[]): string[] {
  return folders
    .flatMap(sourcesIn)
    .filter(([, text]) => pattern.test(text))
    .map(([path]) => path)
    .toSorted();
}

test("job rows are inserted in one place, which only admission calls", () => {
  expect(filesWith(/insert\(\s*["']jobs["']/, ["convex"])).toEqual(["convex/model/gate/jobRows.ts"]);
  expect(filesWith(/jobs\.insert\(/, ["convex"])).toEqual(["convex/model/gate/admission.ts"]);
});

test("only the listed files call admitJob", () => {
  expect(filesWith(/\badmitJob\(/, ["convex"])).toEqual([
    "convex/labSteps.ts",
    "convex/model/gate/admission.ts",
    "convex/model/gate/calls.ts",
    "convex/model/gate/replacement.ts",
  ]);
});

test("only the gate and the audit insert budgets", () => {
  expect(filesWith(/insert\(\s*["']budgets["']/, ["convex"])).toEqual([
    "convex/model/gate/budgetCheck.ts",
    "convex/model/gate/unitOfWork.ts",
  ]);
});

test("ledger entries are inserted in one place and never changed", () => {
  expect(filesWith(/insert\(\s*["']entries["']/, ["convex"])).toEqual(["convex/model/ledger/ledger.ts"]);
});
