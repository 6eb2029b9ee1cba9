// `npx convex dev` followed by `npm run dev`: finds the dev deployment and prepares the variables that it needs.
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { quoteForShell } from "../../lib/doctor/convex-commands.ts";
import type { Environment } from "../../lib/doctor/variables.ts";
import { PRIVATE_FILE_MODE } from "../../lib/shared/private-files.ts";
import { CliError } from "../support/cli.ts";
import { convexVariables } from "./deployment-env.ts";
import { formatEnvFile, readEnvFile } from "./env-file.ts";
import type { KindeStack } from "./kinde.ts";
import type { CallerSecrets } from "./secrets.ts";

/**
 * Merges .env.local and `env`, which takes precedence as in Next.js. An empty CONVEX_URL in `env` selects the embedded
 * engine.
 */
export function devEnvironment(folder: string, env: Environment): Environment {
  const file = join(folder, ".env.local");
  const all = { ...(existsSync(file) ? readEnvFile(file) : {}), ...env };
  const url = all["CONVEX_URL"] ?? all["NEXT_PUBLIC_CONVEX_URL"] ?? all["CONVEX_SELF_HOSTED_URL"];
  if (url === undefined && all["CONVEX_DEPLOYMENT"]) {
    throw new CliError(
      "CONVEX_DEPLOYMENT is set but NEXT_PUBLIC_CONVEX_URL is missing; run npx convex dev to write it to .env.local",
    );
  }
  return { ...all, CONVEX_URL: url ?? "" };
}

/**
 * Builds the error for a dev deployment that rejects this server. The variables to set go in a file, so no secret is
 * printed.
 */
export function devSetupError(
  dataDir: string,
  env: Environment,
  secrets: CallerSecrets,
  kinde: KindeStack,
  cause: unknown,
): CliError {
  const file = join(dataDir, "convex-dev.env");
  writeFileSync(file, formatEnvFile(convexVariables(env, secrets, kinde)), { mode: PRIVATE_FILE_MODE });
  const [reason] = (cause instanceof Error ? cause.message : String(cause)).split(";");
  return new CliError(
    `the Convex dev deployment is not ready (${reason}); keep npx convex dev running and set its variables with: ` +
      `npx convex env set --from-file ${quoteForShell(file)}`,
    { cause },
  );
}
