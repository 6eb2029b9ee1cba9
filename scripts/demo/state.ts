// The files, other than the database, that the demo keeps between starts.
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PRIVATE_FILE_MODE } from "../../lib/shared/private-files.ts";
import { serveStripe, type StripeServer } from "../../lib/emulators/stripe/server.ts";
import { errorCodeOrMessage } from "../stack/data-dir.ts";
import { freePort, probePort } from "../stack/ports.ts";
import { CliError } from "../support/cli.ts";
import { demoFolder } from "./guards.ts";

export const stripeFile = (dataDir: string): string => join(demoFolder(dataDir), "stripe");
/** Exists from the creation of the database until Demo User has its links. */
export const linksPendingFile = (dataDir: string): string => join(demoFolder(dataDir), "links-pending");
export const serviceKeyFile = (dataDir: string): string => join(dataDir, "service-key");

/** Replaces a file atomically, so that a crash leaves either the old or the new contents. */
export function replaceFile(path: string, contents: string | Buffer): void {
  writeFileSync(`${path}.new`, contents, { mode: PRIVATE_FILE_MODE, flush: true });
  renameSync(`${path}.new`, path);
}

/**
 * Reuses the previous start's port if it is free, because URLs in the database contain that port. Otherwise picks a new
 * one.
 */
export async function choosePort(dataDir: string, name: "stripe" | "model"): Promise<number> {
  const path = join(demoFolder(dataDir), `${name}-port`);
  const last = existsSync(path) ? Number(readFileSync(path, "utf8")) : 0;
  if (last > 0 && (await probePort("127.0.0.1", last)) === "free") return last;
  const port = await freePort();
  if (last > 0 && name === "stripe")
    console.log(`demo: port ${last} is taken, so links to earlier invoices now need port ${port} instead`);
  replaceFile(path, String(port));
  return port;
}

/** Starts the Stripe emulator with the state saved in its file, and writes every change back to that file. */
export async function startSavedStripeEmulator(
  dataDir: string,
  port: number,
  nowMs: () => number,
): Promise<StripeServer> {
  const path = stripeFile(dataDir);
  try {
    const server: StripeServer = await serveStripe(nowMs, {
      port,
      snapshot: readFileSync(path),
      onChange: () => replaceFile(path, server.snapshot()),
    });
    return server;
  } catch (cause) {
    throw new CliError(
      `cannot start the Stripe emulator from ${path} (${errorCodeOrMessage(cause)}); delete ${dataDir} to reset the demo`,
      { cause },
    );
  }
}
