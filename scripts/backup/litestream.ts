// Runs Litestream's commands.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { SECOND_MS } from "../../lib/shared/durations.ts";
import { CliError } from "../support/cli.ts";
import { cleanUpOnSignal } from "../support/interrupts.ts";

/** The oldest 0.5 patch release of Litestream that the engine's checkpoint protocol has been tested with. */
const PATCH_MIN = 10;
const INSTALL = `install Litestream 0.5.${PATCH_MIN} or a later 0.5 release from https://litestream.io or conda-forge`;
/** The timeout for listing a replica's files. Without it, Litestream retries an unreachable server for minutes. */
export const LIST_TIMEOUT_MS = 30 * SECOND_MS;

export interface LitestreamOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** A file of a replica, which holds a range of Litestream's transactions. */
export interface ReplicaFile {
  readonly level: number;
  readonly minTxid: number;
  readonly maxTxid: number;
  readonly bytes: number;
}

/** Formats a replica's URL for messages, without its credentials and query string. */
export function describeReplica(url: string): string {
  const { protocol, host, pathname } = new URL(url);
  return `${protocol}//${host}${pathname}`;
}

export async function listReplicaFiles(
  url: string,
  level: "0" | "all",
  failure: string,
  limits: LitestreamOptions = {},
): Promise<ReplicaFile[]> {
  const listing = await runLitestream(["ltx", "-level", level, url], failure, {
    timeoutMs: LIST_TIMEOUT_MS,
    ...limits,
  });
  return [...listing.matchAll(/^(\d)\s+(\w+)\s+(\w+)\s+(\d+)/gm)].map((row) => ({
    level: Number(row[1]),
    minTxid: Number(`0x${row[2]}`),
    maxTxid: Number(`0x${row[3]}`),
    bytes: Number(row[4]),
  }));
}

export async function requireLitestream(): Promise<void> {
  const version = (await runLitestream(["version"], "cannot run litestream")).trim();
  const [, minor, patch] = /^v?0\.(\d+)\.(\d+)/.exec(version) ?? [];
  // Builds from source have no version number.
  if (minor !== undefined && (minor !== "5" || Number(patch) < PATCH_MIN))
    throw new CliError(`Litestream ${version} is not supported; ${INSTALL}`);
}

export async function runLitestream(
  args: string[],
  failure: string,
  { timeoutMs = 0, signal }: LitestreamOptions = {},
): Promise<string> {
  const running = promisify(execFile)("litestream", args, {
    timeout: timeoutMs,
    signal,
    maxBuffer: Infinity,
  });
  const unregister = cleanUpOnSignal(() => running.child.kill());
  try {
    return (await running).stdout;
  } catch (cause) {
    const { code, killed, stdout, stderr } = cause as Record<string, unknown>;
    if (code === "ENOENT") throw new CliError(`--replica-url needs litestream on PATH; ${INSTALL}`);
    // Avoid the error's own message, because it quotes the URL, which may contain a password.
    const output = `${String(stdout)}${String(stderr)}`.trim().split("\n").at(-1) || String(code);
    throw new CliError(`${failure}: ${killed ? `no response in ${timeoutMs / SECOND_MS} s` : output}`);
  } finally {
    unregister();
  }
}
