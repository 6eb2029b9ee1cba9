import { mkdtempSync, rmSync } from "node:fs";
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
  const folder = mkdtempSync(join(tmpdir(), "holdfast-test-run-"));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  project.provide("runFolder", folder);
  // In watch mode, the cached bundles would be stale.
  project.onTestsRerun(remove);
  return remove;
}
