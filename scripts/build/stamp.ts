// Is the production build in .next the build of these sources? A stamp beside it holds their hash.
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync, type Dirent } from "node:fs";
import { join } from "node:path";
import { z } from "zod";

const STAMP_FILE = ".next/holdfast-build.json";
/** What npm has installed, which may be older than package-lock.json. */
const INSTALLED_FILE = "node_modules/.package-lock.json";

/** Versions by the folders of the packages. */
const versionsShape = z.record(z.string(), z.string());
const stampShape = z.object({ sources: z.string(), packages: versionsShape });
const installedShape = z.object({
  packages: z.record(z.string(), z.object({ version: z.string().default("") })),
});

/** Everything `next build` reads. Scripts, tests, Convex functions and the engine are not in it: they run from source. */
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
const NOT_BUILT = new Set(["lib/local-convex"]);

/** A hash over the names and the contents of all sources of the build. */
export function hashSources(root: string, nodeVersion: string = process.version): string {
  const hash = createHash("sha256").update(`node ${nodeVersion}\n`);
  for (const path of sourcePaths(root)) {
    const content = readFileSync(join(root, path));
    hash.update(`${path} ${content.length}\n`).update(content);
  }
  return hash.digest("hex");
}

/**
 * Whether .next holds a finished build of sources with this hash, made with the packages that are installed. Some may have
 * gone since: a running server needs fewer than a build.
 */
export function isBuilt(root: string, hash: string): boolean {
  if (!existsSync(join(root, ".next/BUILD_ID"))) return false;
  try {
    const { sources, packages } = stampShape.parse(JSON.parse(readFileSync(join(root, STAMP_FILE), "utf8")));
    const installed = Object.entries(installedPackages(root));
    return sources === hash && installed.every(([folder, version]) => packages[folder] === version);
  } catch {
    return false;
  }
}

/** Marks the build in .next as that of sources with this hash. `next build` removes the mark when it starts anew. */
export function stampBuild(root: string, hash: string): void {
  const stamp: z.infer<typeof stampShape> = { sources: hash, packages: installedPackages(root) };
  writeFileSync(join(root, STAMP_FILE), `${JSON.stringify(stamp)}\n`);
}

/** None where another package manager installed them. */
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
  // Code unit order: the same on every machine, whatever its locale and its file system.
  entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  return entries.flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return filesUnder(root, path);
    return entry.isFile() && entry.name !== "README.md" ? [path] : [];
  });
}
