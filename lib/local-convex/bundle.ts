/**
 * Bundles the functions folder with esbuild, using the official CLI's options. There is one bundle for the default
 * runtime, and one for modules that start with "use node". `auth.config` is bundled separately.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative, sep } from "node:path";
import type { BuildOptions } from "esbuild";
import { convexShimsPlugin } from "./bundle-shims.ts";
import { LIBRARY_ENTRY_SOURCE } from "./direct/library.ts";
import { hasUseNodeDirective } from "./use-node.ts";

export interface Bundle {
  runtime: "default" | "node";
  /** CommonJS text whose `module.exports` maps a module path (`dir/file.js`) to its exports. */
  code: string;
  sourceMap: string;
  /** The files that the bundle was built from, relative to the functions folder. */
  inputs: string[];
}

export interface BundleOptions {
  /** Gives functions the Convex library's own `ctx.db`, as on Convex, instead of the implementation in `direct/`. */
  readonly usesLibraryDb?: boolean;
}

const EXTENSIONS = /\.(ts|tsx|mts|cts|js|jsx|mjs|cjs)$/;

/** Lists the module files under the functions folder, as sorted relative paths with forward slashes. */
export function listModules(functionsDir: string): string[] {
  const files = readdirSync(functionsDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(functionsDir, join(entry.parentPath, entry.name)).split(sep).join("/"));
  const components = files
    .filter((path) => path.endsWith("/convex.config.ts"))
    .map((path) => path.slice(0, -"convex.config.ts".length));
  return files
    .filter((path) => {
      if (components.some((folder) => path.startsWith(folder))) return false;
      const name = path.split("/").at(-1)!;
      const isModule = EXTENSIONS.test(name) && !name.endsWith(".d.ts");
      const oneDot = !name.replace(EXTENSIONS, "").includes(".");
      return (
        isModule && oneDot && !path.startsWith("_generated/") && !/^[.#]/.test(name) && !path.includes(" ")
      );
    })
    .toSorted();
}

/** Bundles all modules. If the build fails, throws a single error that names the file and line. */
export async function bundleFunctions(functionsDir: string, options: BundleOptions = {}): Promise<Bundle[]> {
  const modules = listModules(functionsDir);
  const invalidPath = modules.find((path) => !/^[A-Za-z0-9_./]+$/.test(path));
  if (invalidPath !== undefined) {
    throw new Error(
      `${join(functionsDir, invalidPath)}: Convex accepts only letters, digits, "_" and "." in file names.`,
    );
  }
  const usesNode = (path: string): boolean =>
    hasUseNodeDirective(readFileSync(join(functionsDir, path), "utf8"));
  const nodeModules = modules.filter(usesNode);
  const defaultModules = modules.filter((path) => !nodeModules.includes(path));
  const bundles: Bundle[] = [];
  if (defaultModules.length > 0)
    bundles.push(
      await bundleRuntime(functionsDir, defaultModules, "default", options.usesLibraryDb !== true),
    );
  if (nodeModules.length > 0) bundles.push(await bundleRuntime(functionsDir, nodeModules, "node"));
  return bundles;
}

/** A functions folder, ready to be loaded. */
export interface FunctionsBuild {
  functions: Bundle[];
  /** Null when there is no `auth.config`. */
  authConfig: Bundle | null;
}

export async function buildFunctions(
  functionsDir: string,
  options: BundleOptions = {},
): Promise<FunctionsBuild> {
  const authConfig = await bundleAuthConfig(functionsDir);
  return { functions: await bundleFunctions(functionsDir, options), authConfig };
}

/** Reads a build that was saved as JSON on a file's first line. That takes a twentieth of the time of bundling. */
export function readSavedBuild(file: string): FunctionsBuild {
  return JSON.parse(readFileSync(file, "utf8").split("\n", 1)[0]!) as FunctionsBuild;
}

/**
 * Returns the file name of `auth.config` in the folder, or null if there is none. Throws if both a .ts and a .js file
 * exist.
 */
export function findAuthConfig(functionsDir: string): string | null {
  const found = ["auth.config.ts", "auth.config.js"].filter((name) => existsSync(join(functionsDir, name)));
  if (found.length > 1) throw new Error(`${functionsDir}: found both ${found.join(" and ")}, choose one.`);
  return found[0] ?? null;
}

/** Bundles `auth.config`; null when there is none. */
export async function bundleAuthConfig(functionsDir: string): Promise<Bundle | null> {
  const path = findAuthConfig(functionsDir);
  return path === null ? null : bundleRuntime(functionsDir, [path], "default");
}

async function bundleRuntime(
  functionsDir: string,
  modules: string[],
  runtime: Bundle["runtime"],
  exportsLibrary: boolean = false,
): Promise<Bundle> {
  const entry = modules
    .map(
      (path) =>
        `export * as ${JSON.stringify(path.replace(EXTENSIONS, ".js"))} from ${JSON.stringify(`./${path}`)};`,
    )
    .concat(exportsLibrary ? LIBRARY_ENTRY_SOURCE : [])
    .join("\n");
  const platform = runtime === "node" ? "node" : "browser";
  const options: BuildOptions = {
    stdin: { contents: entry, resolveDir: functionsDir, sourcefile: "functions-entry.js", loader: "js" },
    absWorkingDir: functionsDir,
    bundle: true,
    write: false,
    metafile: true,
    format: "cjs",
    outfile: "functions.js",
    target: "node26",
    jsx: "automatic",
    platform,
    plugins: [convexShimsPlugin(platform)],
    conditions: ["convex", "module"],
    define: { "process.env.NODE_ENV": '"production"' },
    sourcemap: "external",
    sourcesContent: false,
    logLevel: "silent",
    logOverride: { "empty-import-meta": "silent" },
  };
  // A process that reads a saved build never loads esbuild.
  const { build } = await import("esbuild");
  const result = await build(options).catch((error: unknown) => {
    throw describeBuildError(error);
  });
  const text = (ending: string): string =>
    result.outputFiles!.find((file) => file.path.endsWith(ending))!.text;
  const inputs = Object.keys(result.metafile!.inputs);
  return { runtime, code: text("functions.js"), sourceMap: text("functions.js.map"), inputs };
}

function describeBuildError(error: unknown): Error {
  const errors = (error as { errors?: { text: string; location: { file: string; line: number } | null }[] })
    .errors;
  const first = errors?.[0];
  if (first === undefined) return error instanceof Error ? error : new Error(String(error));
  const place = first.location === null ? "" : `${first.location.file}:${first.location.line}: `;
  return new Error(`The functions do not build: ${place}${first.text}`);
}
