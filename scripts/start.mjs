// `npm start` and `holdfast start`: runs start.ts as a bundle. Under tsx, a loader thread and an esbuild process would
// use memory for as long as the server runs.
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { bundleSupervisor, isPrebuilt, SUPERVISOR_BUNDLE } from "./build/bundle.mjs";
import { outliveReader } from "./support/cli.mjs";

// Bundling can write to stderr before start.ts runs.
outliveReader();

const root = join(import.meta.dirname, "..");

if (process.argv.includes("--demo")) {
  // Run the demo from its sources, because it loads modules that look for data files next to their source files.
  (await import("tsx/esm/api")).register({ tsconfig: join(root, "tsconfig.json") });
  await import("./start.ts");
} else {
  if (!isPrebuilt(root)) bundleSupervisor(root);
  process.setSourceMapsEnabled(true);
  await import(pathToFileURL(join(root, SUPERVISOR_BUNDLE)).href);
}
