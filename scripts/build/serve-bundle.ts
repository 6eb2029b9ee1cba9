import { bundle, bundleSupervisor, isPrebuilt } from "./bundle.mjs";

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

/** The supervisor, the web process, the engine, and the last two in one for users' tests. */
export function bundleProcesses(root: string): void {
  if (isPrebuilt(root)) return;
  bundleSupervisor(root);
  bundleServe(root);
  bundle(root, "lib/local-convex/main.ts", ENGINE_BUNDLE);
  bundle(root, "lib/testing/start-holdfast.ts", TESTING_BUNDLE);
}
