// When a data directory was last restored. The engine must know before its first cron runs, or it could report to Stripe twice.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const RESTORED_AT_FILE = "restored-at";

/** The variable for the engine. A later time in the environment takes precedence. */
export function restoredAtEnv(dataDir: string, env: NodeJS.ProcessEnv): Record<string, string> {
  const file = join(dataDir, RESTORED_AT_FILE);
  if (!existsSync(file)) return {};
  const restoredAt = readFileSync(file, "utf8").trim();
  const isOutdated = Date.parse(env["HOLDFAST_RESTORED_AT"] ?? "") > Date.parse(restoredAt);
  return isOutdated ? {} : { HOLDFAST_RESTORED_AT: restoredAt };
}
