// Plain JavaScript, because start.mjs bundles the supervisor without a TypeScript loader.
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

/** `next build` empties the rest of .next, possibly while another start is about to load this file. */
export const SUPERVISOR_BUNDLE = ".next/cache/holdfast-start.mjs";

/**
 * The installed package ships the build instead of the app's sources, and its folder may be read-only.
 * @param {string} root
 */
export function isPrebuilt(root) {
  return !existsSync(join(root, "app")) && existsSync(join(root, ".next/BUILD_ID"));
}

/**
 * Leaves out the demo, which runs from its sources.
 * @param {string} root
 */
export function bundleSupervisor(root) {
  bundle(root, "scripts/start.ts", SUPERVISOR_BUNDLE, ["./demo/demo.ts"]);
}

/**
 * Writes `entry` and its imports, except packages, to one file. Both paths are relative to `root`. The file is replaced
 * atomically, and only if it differs, so a built checkout can be read-only.
 * @param {string} root
 * @param {string} entry
 * @param {string} output
 * @param {string[]} [external] other imports to leave out
 */
export function bundle(root, entry, output, external = []) {
  const file = join(root, output);
  const { outputFiles } = loadEsbuild().buildSync({
    entryPoints: [join(root, entry)],
    absWorkingDir: root,
    outfile: file,
    bundle: true,
    write: false,
    packages: "external",
    external,
    platform: "node",
    target: "node20",
    format: "esm",
    // Inline, so that the code and its map are always from the same start.
    sourcemap: "inline",
    sourcesContent: false,
    logLevel: "silent",
  });
  const contents = Buffer.concat(outputFiles.map((each) => each.contents));
  if (existsSync(file) && readFileSync(file).equals(contents)) return;
  const draft = `${file}.${randomUUID()}`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(draft, contents);
  renameSync(draft, file);
}

/**
 * By default, `buildSync` keeps a thread and an esbuild process until the caller exits. esbuild reads the variable when it
 * loads, and children must not inherit it.
 * @returns {typeof import("esbuild")}
 */
function loadEsbuild() {
  process.env.ESBUILD_WORKER_THREADS = "0";
  try {
    return createRequire(import.meta.url)("esbuild");
  } finally {
    delete process.env.ESBUILD_WORKER_THREADS;
  }
}
