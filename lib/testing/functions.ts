import { existsSync } from "node:fs";
import { join } from "node:path";
import { buildFunctions, type FunctionsBuild, readSavedBuild } from "../local-convex/bundle.ts";

/** This file and its bundles are all two folders below the package's root. */
const FUNCTIONS_DIR = join(import.meta.dirname, "../../convex");
/** This file exists beside a bundle, but not beside the source. */
const SAVED_BUILD = join(import.meta.dirname, "functions.build");

let build: FunctionsBuild | Promise<FunctionsBuild> | undefined;

/** Returns the options that give an engine in this process Holdfast's functions. */
export async function holdfastFunctions(): Promise<{ functionsDir: string; build: FunctionsBuild }> {
  build ??= existsSync(SAVED_BUILD) ? readSavedBuild(SAVED_BUILD) : buildFunctions(FUNCTIONS_DIR);
  return { functionsDir: FUNCTIONS_DIR, build: await build };
}
