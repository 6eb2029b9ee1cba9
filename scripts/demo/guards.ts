// Keeps the demo away from real data and real providers, and unreachable from other machines.
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isLoopbackHost } from "../../lib/emulators/kinde/loopback.ts";
import { isLoopback } from "../../lib/shared/loopback.ts";
import { PRIVATE_FOLDER_MODE } from "../../lib/shared/private-files.ts";
import { listDataEntries } from "../backup/replace-data.ts";
import { openDataDir } from "../stack/data-dir.ts";
import type { SupervisorOptions } from "../stack/options.ts";
import { CliError, usageError } from "../support/cli.ts";

const PROVIDER_SETTING =
  /^(?:CONVEX_URL|KINDE_(?:ISSUER_URL|(?:M2M_)?CLIENT_\w+)|HOLDFAST_(?:STRIPE|UPSTREAM|MODEL|ALERT)_\w+)$/;

/** The folder for the demo's own state. Its presence shows that the data directory belongs to the demo. */
export const demoFolder = (dataDir: string): string => join(dataDir, "demo-state");

export function refuseRealSettings(
  options: Pick<SupervisorOptions, "host" | "standalone" | "offline" | "handover" | "dev" | "replicaUrl">,
  env: Readonly<Record<string, string | undefined>>,
): void {
  const { host, standalone, offline, handover, dev, replicaUrl } = options;
  for (const [flag, value] of Object.entries({
    standalone,
    offline,
    handover,
    dev,
    "replica-url": replicaUrl,
  }))
    if (value) throw usageError(`--demo cannot be combined with --${flag}`);
  const names = Object.keys(env).filter((name) => env[name] && PROVIDER_SETTING.test(name));
  if (names.length > 0)
    throw usageError(`--demo does not run with the settings of real providers; unset ${names.join(", ")}`);
  const isPublic = (url = ""): boolean => URL.canParse(url) && !isLoopback(new URL(url).hostname);
  const exposures = {
    "--host": !isLoopbackHost(host),
    "--site-url and KINDE_SITE_URL": isPublic(env["KINDE_SITE_URL"]),
    HOLDFAST_SHORT_URL: isPublic(env["HOLDFAST_SHORT_URL"]),
    HOLDFAST_TRUSTED_PROXIES: Number(env["HOLDFAST_TRUSTED_PROXIES"]) > 0,
  };
  for (const [setting, isExposed] of Object.entries(exposures))
    if (isExposed)
      throw usageError(`--demo has no passwords, so it serves only this machine; remove ${setting}`);
}

/**
 * Returns an empty value for each model setting in the env files of `root`. Next.js loads those files but does not
 * override a variable that is already set, so this keeps real keys out of the demo.
 */
export function maskedModelVariables(root: string): Record<string, string> {
  const names = [".env", ".env.local", ".env.production", ".env.production.local"]
    .map((name) => join(root, name))
    .filter((file) => existsSync(file))
    .flatMap((file) => readFileSync(file, "utf8").match(/HOLDFAST_(?:UPSTREAM|MODEL)\w*/g) ?? []);
  return Object.fromEntries(names.map((name) => [name, ""]));
}

/**
 * Marks `dataDir` as the demo's. Throws CliError unless the directory is empty or already the demo's. Hidden files such
 * as .DS_Store are ignored.
 */
export function claimDataDir(dataDir: string): void {
  openDataDir(dataDir);
  if (!existsSync(demoFolder(dataDir)) && listDataEntries(dataDir).some((name) => !name.startsWith(".")))
    throw new CliError(`${dataDir} has data that the demo did not create; choose an empty --data-dir`);
  mkdirSync(demoFolder(dataDir), { recursive: true, mode: PRIVATE_FOLDER_MODE });
}

export function refuseDemoData(dataDir: string): void {
  if (existsSync(demoFolder(dataDir)))
    throw new CliError(`${dataDir} has the demo's simulated data; add --demo, or choose another --data-dir`);
}
