import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buildSync } from "esbuild";
import { isPrebuilt } from "./stamp.ts";

/** As far below the root as scripts/support, from where the code inside finds the root. */
export const SERVE_FILE = ".next/holdfast/serve.mjs";
export const ENGINE_BUNDLE = ".next/holdfast/local-convex.mjs";
/** What package.json exports as `holdfast/testing`. */
const TESTING_BUNDLE = ".next/holdfast/testing.mjs";

/**
 * Writes the web process as one file of plain JavaScript. Run from its sources through tsx it names each function again
 * whenever it makes one, which costs every request: some 12% of a redirect. Takes a tenth of a second, so each start makes
 * it anew and none is ever old. Two starts at once write the same, and one after a build writes nothing: its folder may be
 * read-only.
 */
export function bundleServe(root: string): void {
  bundle(root, "scripts/serve.ts", SERVE_FILE);
}

/** The web process, the engine, and the two in one for users' tests. */
export function bundleProcesses(root: string): void {
  if (isPrebuilt(root)) return;
  bundleServe(root);
  bundle(root, "lib/local-convex/main.ts", ENGINE_BUNDLE);
  bundle(root, "lib/testing/start-holdfast.ts", TESTING_BUNDLE);
}

/** Writes `entry` and its imports, except packages, to one file. Both paths are relative to `root`. */
export function bundle(root: string, entry: string, output: string): void {
  // The other way leaves a process of the bundler beside whoever asked.
  const { outputFiles } = buildSync({
    entryPoints: [join(root, entry)],
    absWorkingDir: root,
    outfile: join(root, output),
    bundle: true,
    write: false,
    packages: "external",
    platform: "node",
    target: "node20",
    format: "esm",
    // Inside, so that the two are always of one start: the log names lines of the sources.
    sourcemap: "inline",
    sourcesContent: false,
    logLevel: "silent",
  });
  const file = join(root, output);
  const { contents } = outputFiles[0]!;
  if (existsSync(file) && readFileSync(file).equals(contents)) return;
  const draft = `${file}.${randomUUID()}`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(draft, contents);
  renameSync(draft, file);
}
