import { createRequire } from "node:module";
import { join } from "node:path";
import { CliError } from "../support/cli.mjs";

/**
 * better-sqlite3 is compiled or downloaded by an install script, which some npm settings skip.
 * Throws CliError with the command that mends it, instead of a stack from deep inside the engine.
 */
export function requireSqlite(): void {
  const require = createRequire(import.meta.url);
  try {
    const Database: new (path: string) => { close(): void } = require("better-sqlite3");
    new Database(":memory:").close();
  } catch (cause) {
    throw new CliError(
      `better-sqlite3 is not built for Node ${process.version}; run: npm rebuild better-sqlite3 --foreground-scripts`,
      { cause },
    );
  }
}

/** npm leaves out what only a build needs where NODE_ENV is production. Throws CliError with the command that mends it. */
export function requireBuildPackages(root: string): void {
  try {
    createRequire(join(root, "package.json")).resolve("@tailwindcss/postcss");
  } catch (cause) {
    throw new CliError("build dependencies are not installed; run: npm ci --include=dev", {
      cause,
    });
  }
}
