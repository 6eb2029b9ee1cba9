import { createHash, randomUUID } from "node:crypto";
import {
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { buildFunctions } from "../../lib/local-convex/bundle.ts";

const ESBUILD_OPTIONS = {
  bundle: true,
  packages: "external",
  platform: "node",
  target: "node26",
  format: "esm",
  logLevel: "silent",
} as const;

/** The prefix of a bundle's last line. That line lists the bundle's input files and their hash. */
const INPUTS_MARK = "// inputs ";
/** Files that affect every bundle. They hold esbuild's options, esbuild's version and the compiler's settings. */
const SETTINGS = [
  "scripts/build/bundle.ts",
  "scripts/build/serve-bundle.ts",
  "node_modules/esbuild/package.json",
  "tsconfig.json",
];
const FUNCTIONS_SETTINGS = [
  "convex/tsconfig.json",
  "lib/local-convex/bundle.ts",
  "lib/local-convex/bundle-shims.ts",
  "lib/local-convex/direct/library.ts",
];

/**
 * Whether `root` is the installed package, which ships the build instead of the app's sources and may be read-only.
 */
export function isPrebuilt(root: string): boolean {
  return !existsSync(join(root, "app")) && existsSync(join(root, ".next/BUILD_ID"));
}

/**
 * Bundles the `holdfast` command for the package, because Node runs no TypeScript under node_modules. Each command is a
 * separate file, so that `holdfast backup` does not load the packages of `holdfast start --demo`.
 */
export function bundleCommands(root: string): void {
  const folder = join(root, ".next/holdfast");
  for (const name of globSync("command*.mjs", { cwd: folder })) rmSync(join(folder, name));
  loadEsbuild().buildSync({
    ...ESBUILD_OPTIONS,
    entryPoints: ["scripts/command.ts"],
    absWorkingDir: root,
    outdir: folder,
    splitting: true,
    chunkNames: "command-[name]-[hash]",
    outExtension: { ".js": ".mjs" },
  });
}

/**
 * Writes `entry` and its imports, except packages, to one file. Both paths are relative to `root`. The file is replaced
 * atomically, and only if one of its inputs has changed, so a built checkout can be read-only.
 */
export function bundle(root: string, entry: string, output: string): void {
  const file = join(root, output);
  if (isCurrent(root, file)) return;
  const startedAtMs = Date.now();
  const { outputFiles, metafile } = loadEsbuild().buildSync({
    ...ESBUILD_OPTIONS,
    entryPoints: [join(root, entry)],
    absWorkingDir: root,
    outfile: file,
    write: false,
    metafile: true,
    // An inline source map always matches its code, even when two starts write the bundle at once.
    sourcemap: "inline",
    sourcesContent: false,
  });
  save(root, file, outputFiles[0]!.text, Object.keys(metafile.inputs), startedAtMs);
}

/** Saves the build of the Convex functions as `bundle` would, so that a start does not bundle them again. */
export async function saveFunctionsBuild(root: string, output: string): Promise<void> {
  const file = join(root, output);
  if (isCurrent(root, file)) return;
  const startedAtMs = Date.now();
  // esbuild's process would otherwise hold over 100 MB for as long as the server runs.
  const build = await buildFunctions(join(root, "convex")).finally(() => loadEsbuild().stop());
  const inputs = [...build.functions, build.authConfig].flatMap((each) => each?.inputs ?? []);
  const paths = ["convex", ...FUNCTIONS_SETTINGS, ...inputs.map((path) => join("convex", path))];
  save(root, file, `${JSON.stringify(build)}\n`, paths, startedAtMs);
}

function save(root: string, file: string, text: string, paths: string[], startedAtMs: number): void {
  const inputs = { paths, hash: hashFiles(root, paths) };
  // If a file was saved during the build, the hash may describe newer code than the bundle has. In that case, omit the
  // footer so that the bundle counts as out of date.
  const wasEdited = paths.some((path) => (statOf(root, path)?.mtimeMs ?? 0) > startedAtMs + 1);
  const footer = wasEdited ? "" : `${INPUTS_MARK}${JSON.stringify(inputs)}\n`;
  const contents = Buffer.from(text + footer);
  if (existsSync(file) && readFileSync(file).equals(contents)) return;
  const draft = `${file}.${randomUUID()}`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(draft, contents);
  renameSync(draft, file);
}

/**
 * Whether the bundle was built from the current contents of its input files. Hashing the files is ten times faster than
 * bundling them.
 */
function isCurrent(root: string, file: string): boolean {
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  const start = text.lastIndexOf(`\n${INPUTS_MARK}`);
  if (start < 0 || !text.endsWith("}\n")) return false;
  const { paths, hash } = JSON.parse(text.slice(start + 1 + INPUTS_MARK.length));
  return hash === hashFiles(root, paths);
}

function hashFiles(root: string, paths: string[]): string {
  const hash = createHash("sha256");
  for (const path of [...SETTINGS, ...paths]) {
    const content = contentOf(root, path);
    hash.update(`${path} ${content?.length ?? "missing"}\n`).update(content ?? "");
  }
  return hash.digest("hex");
}

/** Undefined for a missing file, and for an input that esbuild generated. */
const statOf = (root: string, path: string): Stats | undefined =>
  statSync(join(root, path), { throwIfNoEntry: false });

/** A folder's content is its list of files, so that a new module makes the functions out of date. */
function contentOf(root: string, path: string): Buffer | string | undefined {
  const stats = statOf(root, path);
  if (stats?.isDirectory())
    return readdirSync(join(root, path), { recursive: true, encoding: "utf8" }).toSorted().join();
  return stats && readFileSync(join(root, path));
}

/**
 * Loads esbuild without worker threads. By default, `buildSync` keeps a thread and an esbuild process alive until the
 * caller exits. The variable is set only while esbuild loads, so that child processes do not inherit it.
 */
function loadEsbuild(): typeof import("esbuild") {
  process.env.ESBUILD_WORKER_THREADS = "0";
  try {
    return createRequire(import.meta.url)("esbuild");
  } finally {
    delete process.env.ESBUILD_WORKER_THREADS;
  }
}
