// Configures, checks and downloads the Litestream replica of the embedded database.
import { randomInt, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { CHECKPOINT_PAGES } from "../../lib/local-convex/database-file.ts";
import { SECOND_MS } from "../../lib/shared/durations.ts";
import { PRIVATE_FILE_MODE, PRIVATE_FOLDER_MODE } from "../../lib/shared/private-files.ts";
import { CliError, usageError } from "../support/cli.ts";
import { ENGINE_FILE, REPLICA_FOLDER } from "./files.ts";
import {
  claimGeneration,
  generationUrl,
  isGenerationClaimed,
  readLastTransactionId,
  newestGeneration,
  readClaimId,
  readReplicaRole,
  replicaTakenOverMessage,
  writeReplicaRole,
} from "./generations.ts";
import { describeReplica, runLitestream, requireLitestream } from "./litestream.ts";
import { discardLocalState, isLocalStateDamaged, localStateFolder } from "./local-state.ts";

/** The longest time that an unresponsive replica can delay a start. */
const START_CHECK_MS = 3 * SECOND_MS;
/** The longest path of a Unix socket on macOS. Linux allows 107 bytes. */
const SOCKET_PATH_BYTES_MAX = 103;

export interface Replica {
  readonly url: string;
  readonly generation: number;
  readonly configFile: string;
  /** Litestream's control socket. */
  readonly socket: string;
}

/** Validates `--replica-url`. The CliError that it throws does not quote the URL, which may contain a password. */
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

/**
 * Throws CliError if the data directory may not use this replica. Changes nothing. The check is needed because
 * Litestream overwrites the replica's latest state with any database that it is given. A directory may start to use a
 * replica only if the replica is empty, or if the directory was restored from it.
 */
export async function checkReplica(
  dataDir: string,
  url: string,
  isNewDatabase: boolean,
): Promise<"own" | "empty"> {
  await requireLitestream();
  if (!isNewDatabase && isRecorded(dataDir, url)) return "own";
  await requireEmpty(url, isNewDatabase);
  return "empty";
}

/**
 * Writes Litestream's configuration, and repairs its local state. Call this before the engine starts. Throws CliError if
 * this directory may not write to the replica.
 */
export async function prepareReplica(
  dataDir: string,
  url: string,
  isNewDatabase: boolean,
  takesOver = false,
  checkMs: number = START_CHECK_MS,
): Promise<Replica> {
  if ((await checkReplica(dataDir, url, isNewDatabase)) === "empty") recordReplica(dataDir, url);
  const folder = join(dataDir, REPLICA_FOLDER);
  const generation = await ownGeneration(dataDir, url, takesOver, checkMs);
  if (isLocalStateDamaged(dataDir)) discardLocalState(dataDir);
  const replica = { url, generation, configFile: join(folder, "config.yml"), socket: socketOf(folder) };
  const database = {
    path: join(dataDir, ENGINE_FILE),
    "meta-path": localStateFolder(dataDir),
    // The engine decides when Litestream checkpoints: lib/local-convex/replicated-log.ts.
    "min-checkpoint-page-count": CHECKPOINT_PAGES,
    "checkpoint-interval": "0s",
    "truncate-page-n": 1_000_000_000,
    "busy-timeout": "200ms",
    replica: { url: generationUrl(url, generation) },
  };
  const config = {
    socket: { enabled: true, path: replica.socket },
    // Log to stderr, because the supervisor would log Litestream's stdout at the info level.
    logging: { level: "warn", stderr: true },
    // This must be shorter than the time that the supervisor gives a process to stop.
    "shutdown-sync-timeout": "4s",
    dbs: [database],
  };
  // JSON is valid YAML.
  writeFileSync(replica.configFile, JSON.stringify(config, null, 2), { mode: PRIVATE_FILE_MODE });
  return replica;
}

/**
 * Prepares the replica again when this server resumes after a failed handover. If the incoming server switched the data
 * directory to another replica, Litestream's record of its progress in this replica is lost. Replication then continues
 * in a new generation, as it does after a restore.
 */
export async function resumeReplica(dataDir: string, { url, generation }: Replica): Promise<Replica> {
  if (!isRecorded(dataDir, url)) {
    recordReplica(dataDir, url);
    // Use the highest possible `txid`, because the directory has every transaction of the generation that it wrote.
    writeReplicaRole(dataDir, { kind: "restored", generation, txid: Number.MAX_SAFE_INTEGER });
  }
  return await prepareReplica(dataDir, url, false);
}

/** The generation that this directory writes to. Throws CliError if another server has newer data. */
async function ownGeneration(
  dataDir: string,
  url: string,
  takesOver: boolean,
  checkMs: number,
): Promise<number> {
  const role = readReplicaRole(dataDir);
  const name = describeReplica(url);
  if (role.kind === "superseded") throw new CliError(replicaTakenOverMessage(url));
  if (role.kind === "writer") {
    const isSuperseded = await isGenerationClaimed(
      url,
      role.generation + 1,
      `cannot list the replica ${name}`,
      {
        timeoutMs: checkMs,
      },
    ).catch((error: Error) => {
      console.error(
        `holdfast: ${error.message}; starting without knowing whether another server has taken over`,
      );
      return false;
    });
    if (!isSuperseded) return role.generation;
    writeReplicaRole(dataDir, { kind: "superseded" });
    throw new CliError(replicaTakenOverMessage(url));
  }
  const failure = `cannot take over the replica ${name}`;
  requireMounted(url, failure);
  const newest = await newestGeneration(url, failure);
  const hasClaimed =
    role.claimId !== undefined &&
    newest.generation > role.generation &&
    newest.txid === 0 &&
    (await readClaimId(url, newest.generation, failure)) === role.claimId;
  const generation = hasClaimed ? newest.generation : newest.generation + 1;
  const previousTxid = hasClaimed ? await readLastTransactionId(url, generation - 1, failure) : newest.txid;
  if (!takesOver && (generation - 1 > role.generation || previousTxid > role.txid)) {
    throw new CliError(
      `the replica ${name} has newer writes than this restore, so another server may be running; stop it and restore again with --replace, or give up those writes with --take-over`,
    );
  }
  if (!hasClaimed) {
    const claimId = randomInt(1, 2 ** 31);
    writeReplicaRole(dataDir, { ...role, claimId });
    await claimGeneration(url, generation, claimId, failure);
  }
  writeReplicaRole(dataDir, { kind: "writer", generation });
  return generation;
}

/** Writes the latest state of a generation, by default the newest, into `dataDir`. Returns the generation. */
export async function downloadReplica(url: string, dataDir: string, wanted?: number): Promise<number> {
  await requireLitestream();
  const failure = `cannot restore from ${describeReplica(url)}`;
  // Read the newest transaction ID before the download, so that any later write to the replica can be detected.
  const newest = await newestGeneration(url, failure);
  const generation = wanted ?? newest.generation;
  if (newest.generation === 1 && newest.txid === 0)
    throw new CliError(`${failure}: there is no replica at this URL; check its path`);
  if (generation > newest.generation)
    throw new CliError(`${failure}: the newest generation is ${newest.generation}; check --generation`);
  const args = ["restore", "-o", join(dataDir, ENGINE_FILE), generationUrl(url, generation)];
  await runLitestream(args, `${failure}, generation ${generation} of ${newest.generation}`).catch(
    (error: Error) => {
      if (generation === 1) throw error;
      throw new CliError(
        `${error.message}; to give up its writes, restore with --generation ${generation - 1}`,
      );
    },
  );
  recordReplica(dataDir, url);
  writeReplicaRole(dataDir, { kind: "restored", ...newest });
  return generation;
}

function isRecorded(dataDir: string, url: string): boolean {
  const idFile = join(dataDir, REPLICA_FOLDER, "replica-id");
  return existsSync(idFile) && readFileSync(idFile, "utf8") === idOf(url);
}

/** Records which replica the data directory uses, and discards Litestream's local state for any earlier replica. */
function recordReplica(dataDir: string, url: string): void {
  const folder = join(dataDir, REPLICA_FOLDER);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { mode: PRIVATE_FOLDER_MODE });
  writeFileSync(join(folder, "replica-id"), idOf(url), { mode: PRIVATE_FILE_MODE, flush: true });
}

/** Identifies a replica by its location, including the `endpoint` parameter. Credentials and other options may change. */
function idOf(url: string): string {
  const endpoint = new URL(url).searchParams.get("endpoint") ?? "";
  return `${describeReplica(url).replace(/\/+$/, "")} ${endpoint}\n`;
}

async function requireEmpty(url: string, isNewDatabase: boolean): Promise<void> {
  const name = describeReplica(url);
  const failure = `cannot verify that the replica ${name} is empty`;
  requireMounted(url, failure);
  const { generation, txid } = await newestGeneration(url, failure);
  if (generation === 1 && txid === 0) return;
  throw new CliError(
    `the replica ${name} already has data, which ${isNewDatabase ? "a new" : "this"} database would replace; recover it with holdfast restore --replica-url, or choose an unused path`,
  );
}

function requireMounted(url: string, failure: string): void {
  // Litestream would list the folder of an unmounted disk as empty.
  if (url.startsWith("file:") && !existsSync(fileURLToPath(url)))
    throw new CliError(`${failure}: the folder does not exist; mount or create it`);
}

function socketOf(folder: string): string {
  const socket = join(folder, "control.sock");
  if (Buffer.byteLength(socket) <= SOCKET_PATH_BYTES_MAX) return socket;
  return join(tmpdir(), `holdfast-${randomUUID()}.sock`);
}
