import { bundle, saveFunctionsBuild, isPrebuilt } from "./bundle.ts";

/**
 * Bundles must be two folders deep, like scripts/support, because their code finds the project root by a relative
 * path.
 */
export const WEB_SERVER_BUNDLE = ".next/holdfast/serve.mjs";
export const ENGINE_BUNDLE = ".next/holdfast/local-convex.mjs";
export const FUNCTIONS_BUNDLE = ".next/holdfast/functions.build";
export const EMULATOR_BUNDLE = ".next/holdfast/kinde.mjs";
/** The bundle that package.json exports as `holdfast/testing`. */
const TESTING_BUNDLE = ".next/holdfast/testing.mjs";

/** Bundles the web process. Each start checks the bundle, so the bundle is never out of date. */
export function bundleWebServer(root: string): void {
  bundle(root, "scripts/serve.ts", WEB_SERVER_BUNDLE);
}

/** Bundles `holdfast/testing`, and each process of the stack. A bundle needs about 20 MB less memory than its sources. */
export async function bundleProcesses(root: string): Promise<void> {
  if (isPrebuilt(root)) return;
  bundleWebServer(root);
  bundle(root, "lib/local-convex/main.ts", ENGINE_BUNDLE);
  bundle(root, "lib/emulators/kinde/main.ts", EMULATOR_BUNDLE);
  bundle(root, "lib/testing/start-holdfast.ts", TESTING_BUNDLE);
  await saveFunctionsBuild(root, FUNCTIONS_BUNDLE);
}
