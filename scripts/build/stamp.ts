// Checks whether the production build in .next is up to date, using a stamp file that holds a hash of its sources.
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync, type Dirent } from "node:fs";
import { join } from "node:path";
import { z } from "zod";

const STAMP_FILE = ".next/holdfast-build.json";
/** npm's record of the installed packages, which may be older than package-lock.json. */
const INSTALLED_FILE = "node_modules/.package-lock.json";

/** Maps each package's folder to its version. */
const versionsShape = z.record(z.string(), z.string());
const stampShape = z.object({ sources: z.string(), packages: versionsShape, isQuick: z.boolean() });
const installedShape = z.object({
  packages: z.record(z.string(), z.object({ version: z.string().default("") })),
});

/** The inputs of `next build`. Scripts, tests, Convex functions and the engine are not part of that build. */
const SOURCE_FOLDERS = ["app", "convex/_generated", "lib", "public"];
const SOURCE_FILES = [
  "next.config.ts",
  "postcss.config.mjs",
  "proxy.ts",
  "instrumentation.ts",
  "tsconfig.json",
  "package.json",
  "package-lock.json",
];
const NOT_BUILT = new Set(["lib/local-convex", "lib/sdk-python"]);

/** Hashes the Node version, and the path and contents of every source file of the build. */
export function hashSources(root: string, nodeVersion: string = process.version): string {
  const hash = createHash("sha256").update(`node ${nodeVersion}\n`);
  for (const path of sourcePaths(root)) {
    const content = readFileSync(join(root, path));
    hash.update(`${path} ${content.length}\n`).update(content);
  }
  return hash.digest("hex");
}

/**
 * Whether .next holds a finished build of the sources with this hash, made with the installed package versions.
 * Packages that were removed since are ignored, because a running server needs fewer packages than a build.
 */
export function isBuilt(root: string, hash: string, needsMinified = false): boolean {
  if (!existsSync(join(root, ".next/BUILD_ID"))) return false;
  try {
    const { sources, packages, isQuick } = stampShape.parse(
      JSON.parse(readFileSync(join(root, STAMP_FILE), "utf8")),
    );
    if (isQuick && needsMinified) return false;
    const installed = Object.entries(installedPackages(root));
    return sources === hash && installed.every(([folder, version]) => packages[folder] === version);
  } catch {
    return false;
  }
}

/**
 * Records the sources' hash and the installed packages for the build in .next. The next `next build` deletes this
 * stamp.
 */
export function writeBuildStamp(root: string, hash: string, isQuick = false): void {
  const stamp: z.infer<typeof stampShape> = { sources: hash, packages: installedPackages(root), isQuick };
  writeFileSync(join(root, STAMP_FILE), `${JSON.stringify(stamp)}\n`);
}

/** Returns the version of each installed package, or an empty object if a package manager other than npm installed them. */
function installedPackages(root: string): Record<string, string> {
  const path = join(root, INSTALLED_FILE);
  if (!existsSync(path)) return {};
  const { packages } = installedShape.parse(JSON.parse(readFileSync(path, "utf8")));
  return Object.fromEntries(Object.entries(packages).map(([folder, { version }]) => [folder, version]));
}

function sourcePaths(root: string): string[] {
  const files = SOURCE_FILES.filter((path) => existsSync(join(root, path)));
  return [...files, ...SOURCE_FOLDERS.flatMap((folder) => filesUnder(root, folder))];
}

function filesUnder(root: string, folder: string): string[] {
  if (NOT_BUILT.has(folder) || !existsSync(join(root, folder))) return [];
  const entries: Dirent[] = readdirSync(join(root, folder), { withFileTypes: true });
  // Sort by code unit, so that the order does not depend on the machine's locale or file system.
  entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  return entries.flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return filesUnder(root, path);
    return entry.isFile() && entry.name !== "README.md" ? [path] : [];
  });
}
