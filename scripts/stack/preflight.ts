import { createRequire } from "node:module";
import { join } from "node:path";
import { CliError } from "../support/cli.ts";

/**
 * Checks that better-sqlite3 loads. Its package has binaries only for x64 and arm64, and on Linux they need glibc 2.34.
 * Throws a CliError with the command that fixes it, instead of a stack trace from inside the engine.
 */
export function requireSqlite(): void {
  const require = createRequire(import.meta.url);
  try {
    const Database: new (path: string) => { close(): void } = require("better-sqlite3");
    new Database(":memory:").close();
  } catch (cause) {
    throw new CliError(
      "better-sqlite3 has no binary for this system; install python3, make and a C++ compiler, then run: npm explore better-sqlite3 -- npm run build-release",
      { cause },
    );
  }
}

/**
 * Checks for the build's dev dependencies, which npm omits when NODE_ENV is production. The CliError says how to
 * install them.
 */
export function requireBuildPackages(root: string): void {
  try {
    createRequire(join(root, "package.json")).resolve("@tailwindcss/postcss");
  } catch (cause) {
    throw new CliError("build dependencies are not installed; run: npm ci --include=dev", {
      cause,
    });
  }
}
