import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestProject } from "vitest/node";

declare module "vitest" {
  interface ProvidedContext {
    /** A temporary folder shared by all workers of one run. */
    runFolder: string;
  }
}

export default function setup(project: TestProject): () => void {
  const root = mkdtempSync(join(tmpdir(), "holdfast-test-run-"));
  // Functions that are bundled from the folder import `convex`.
  symlinkSync(join(import.meta.dirname, "../../node_modules"), join(root, "node_modules"));
  const folder = join(root, "run");
  mkdirSync(folder);
  project.provide("runFolder", folder);
  // In watch mode, the cached bundles would be stale.
  project.onTestsRerun(() => rmSync(folder, { recursive: true, force: true }));
  return () => rmSync(root, { recursive: true, force: true });
}
