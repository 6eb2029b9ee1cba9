// A replica of the embedded database, kept by Litestream: its settings, and the commands that read it.
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { CHECKPOINT_PAGES } from "../../lib/local-convex/database-file.ts";
import { SECOND_MS } from "../../lib/shared/durations.ts";
import { PRIVATE_FILE_MODE, PRIVATE_FOLDER_MODE } from "../../lib/shared/private-files.ts";
import { CliError, usageError } from "../support/cli.mjs";
import { undoneAtSignal } from "../support/interrupts.ts";
import { ENGINE_FILE, REPLICA_FOLDER } from "./files.ts";

/** The oldest release that the engine's checkpoint protocol has been run against. */
const PATCH_MIN = 10;
const INSTALL = `install Litestream 0.5.${PATCH_MIN} or a later 0.5 release from https://litestream.io or conda-forge`;
/** Litestream retries an unreachable server for minutes. */
const LIST_TIMEOUT_MS = 30 * SECOND_MS;
/** Of a Unix socket on macOS. Linux allows 107. */
const SOCKET_PATH_BYTES_MAX = 103;

export interface Replica {
  readonly configFile: string;
  /** Litestream's control socket. */
  readonly socket: string;
}

/** Throws CliError, which does not quote the URL: it may contain a password. */
export function checkReplicaUrl(text: string): string {
  if (!/^[a-z][a-z0-9]*:\/\/\S/.test(text) || /^https?:/.test(text) || !URL.canParse(text))
    throw usageError(
      "--replica-url must be a Litestream URL, such as s3://bucket/path or file:///mnt/replica",
    );
  // Litestream would percent-encode other characters, and so write to a different folder.
  if (text.startsWith("file:") && !/^file:\/\/\/[\w./~@+=,:-]+$/.test(text))
    throw usageError(
      "--replica-url needs an absolute path without spaces or special characters, such as file:///mnt/replica",
    );
  return text;
}

/** Without its password and query. */
export function describeReplica(url: string): string {
  const { protocol, host, pathname } = new URL(url);
  return `${protocol}//${host}${pathname}`;
}

/**
 * Writes Litestream's configuration. Litestream makes any database the replica's latest state, so a data directory may
 * begin to use a replica only if that is empty, or if the directory was restored from it. Throws CliError otherwise.
 */
export async function prepareReplica(dataDir: string, url: string, isNewDatabase: boolean): Promise<Replica> {
  await requireLitestream();
  const folder = join(dataDir, REPLICA_FOLDER);
  const idFile = join(folder, "replica-id");
  if (isNewDatabase || !existsSync(idFile) || readFileSync(idFile, "utf8") !== idOf(url)) {
    await requireEmpty(url, isNewDatabase);
    claimReplica(dataDir, url);
  }
  const replica = { configFile: join(folder, "config.yml"), socket: socketOf(folder) };
  const database = {
    path: join(dataDir, ENGINE_FILE),
    "meta-path": join(folder, "state"),
    // The engine decides when Litestream checkpoints: lib/local-convex/replicated-log.ts.
    "min-checkpoint-page-count": CHECKPOINT_PAGES,
    "checkpoint-interval": "0s",
    "truncate-page-n": 1_000_000_000,
    "busy-timeout": "200ms",
    replica: { url },
  };
  const config = {
    socket: { enabled: true, path: replica.socket },
    // The supervisor would log its standard output at the level info.
    logging: { level: "warn", stderr: true },
    // Within the time that the supervisor gives a process to stop.
    "shutdown-sync-timeout": "4s",
    dbs: [database],
  };
  // JSON is valid YAML.
  writeFileSync(replica.configFile, JSON.stringify(config, null, 2), { mode: PRIVATE_FILE_MODE });
  return replica;
}

/** Writes the replica's latest state into the data directory `dataDir`, which may then continue that replica. */
export async function downloadReplica(url: string, dataDir: string): Promise<void> {
  await requireLitestream();
  const failure = `cannot restore from ${describeReplica(url)}`;
  await litestream(["restore", "-o", join(dataDir, ENGINE_FILE), url], failure);
  claimReplica(dataDir, url);
}

/** Also drops Litestream's position in an earlier replica. */
function claimReplica(dataDir: string, url: string): void {
  const folder = join(dataDir, REPLICA_FOLDER);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { mode: PRIVATE_FOLDER_MODE });
  writeFileSync(join(folder, "replica-id"), idOf(url), { mode: PRIVATE_FILE_MODE, flush: true });
}

/** Credentials and options can change. The endpoint is part of the place. */
function idOf(url: string): string {
  const endpoint = new URL(url).searchParams.get("endpoint") ?? "";
  return `${describeReplica(url).replace(/\/+$/, "")} ${endpoint}\n`;
}

async function requireEmpty(url: string, isNewDatabase: boolean): Promise<void> {
  const name = describeReplica(url);
  const failure = `cannot verify that the replica ${name} is empty`;
  // Litestream would list the folder of an unmounted disk as empty.
  if (url.startsWith("file:") && !existsSync(fileURLToPath(url)))
    throw new CliError(`${failure}: the folder does not exist; mount or create it`);
  const listing = await litestream(["ltx", "-level", "all", url], failure, LIST_TIMEOUT_MS);
  if (!/^\d/m.test(listing)) return;
  throw new CliError(
    `the replica ${name} already has data, which ${isNewDatabase ? "a new" : "this"} database would replace; recover it with holdfast restore --replica-url, or choose an unused path`,
  );
}

async function requireLitestream(): Promise<void> {
  const version = (await litestream(["version"], "cannot run litestream")).trim();
  const [, minor, patch] = /^v?0\.(\d+)\.(\d+)/.exec(version) ?? [];
  // Builds from source have no version number.
  if (minor !== undefined && (minor !== "5" || Number(patch) < PATCH_MIN))
    throw new CliError(`Litestream ${version} is not supported; ${INSTALL}`);
}

async function litestream(args: string[], failure: string, timeoutMs = 0): Promise<string> {
  const running = promisify(execFile)("litestream", args, { timeout: timeoutMs, maxBuffer: Infinity });
  const forget = undoneAtSignal(() => running.child.kill());
  try {
    return (await running).stdout;
  } catch (cause) {
    const { code, killed, stdout, stderr } = cause as Record<string, unknown>;
    if (code === "ENOENT") throw new CliError(`--replica-url needs litestream on PATH; ${INSTALL}`);
    // The error's own message quotes the URL.
    const output = `${String(stdout)}${String(stderr)}`.trim().split("\n").at(-1) || String(code);
    throw new CliError(`${failure}: ${killed ? `no response in ${timeoutMs / SECOND_MS} s` : output}`);
  } finally {
    forget();
  }
}

function socketOf(folder: string): string {
  const socket = join(folder, "control.sock");
  if (Buffer.byteLength(socket) <= SOCKET_PATH_BYTES_MAX) return socket;
  return join(tmpdir(), `holdfast-${randomUUID()}.sock`);
}
