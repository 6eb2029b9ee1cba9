// A Litestream replica is corrupted if two servers write to it. So each restored server writes to a new generation of
// the replica: URL/g2, URL/g3 and so on. The server first claims the generation by uploading a marker under URL/claims.
// A claim is tiny, so the old server sees it long before the new server has uploaded its database. A claim also remains
// after its generation's data is deleted.
import { existsSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import Database from "better-sqlite3";
import { z } from "zod";
import { syncFolder } from "../../lib/shared/durable-commits.ts";
import { parseJson } from "../../lib/shared/json.ts";
import { PRIVATE_FILE_MODE } from "../../lib/shared/private-files.ts";
import { CliError } from "../support/cli.ts";
import { withFolderCleanup } from "../support/interrupts.ts";
import { REPLICA_FOLDER } from "./files.ts";
import {
  describeReplica,
  type LitestreamOptions,
  LIST_TIMEOUT_MS,
  listReplicaFiles,
  runLitestream,
} from "./litestream.ts";

/** The byte offset of the user version in an SQLite file's header. */
const USER_VERSION_OFFSET = 60;

const generationShape = z.number().int().min(1);
const roleShape = z.discriminatedUnion("kind", [
  /**
   * The directory was restored and has not been started since. `generation` and `txid` are the replica's newest
   * generation and transaction at the time of the restore.
   */
  z.object({
    kind: z.literal("restored"),
    generation: generationShape,
    txid: z.number(),
    /**
     * The ID of this directory's claim on the next generation. The ID is saved before the claim is uploaded, so that
     * after a crash the server recognizes the claim as its own.
     */
    claimId: z.number().int().optional(),
  }),
  z.object({ kind: z.literal("writer"), generation: generationShape }),
  z.object({ kind: z.literal("superseded") }),
]);
/** A data directory's relationship to its replica. */
type Role = z.infer<typeof roleShape>;

const roleFile = (dataDir: string): string => join(dataDir, REPLICA_FOLDER, "generation.json");

export function readReplicaRole(dataDir: string): Role {
  const file = roleFile(dataDir);
  if (!existsSync(file)) return { kind: "writer", generation: 1 };
  const { data } = roleShape.safeParse(parseJson(readFileSync(file, "utf8")));
  if (data === undefined) throw new CliError(`${file} is damaged; start with an unused --replica-url`);
  return data;
}

export function writeReplicaRole(dataDir: string, role: Role): void {
  const file = roleFile(dataDir);
  writeFileSync(`${file}.new`, JSON.stringify(role), { mode: PRIVATE_FILE_MODE, flush: true });
  renameSync(`${file}.new`, file);
  syncFolder(dirname(file));
}

const appendPath = (url: string, path: string): string => url.replace(/\/*(?=[?#]|$)/, `/${path}`);
const claimUrl = (url: string, generation: number): string => appendPath(url, `claims/g${generation}`);

export function generationUrl(url: string, generation: number): string {
  return generation === 1 ? url : appendPath(url, `g${generation}`);
}

export async function isGenerationClaimed(
  url: string,
  generation: number,
  failure: string,
  limits?: LitestreamOptions,
): Promise<boolean> {
  return (await listReplicaFiles(claimUrl(url, generation), "0", failure, limits)).length > 0;
}

export async function readLastTransactionId(
  url: string,
  generation: number,
  failure: string,
): Promise<number> {
  const files = await listReplicaFiles(generationUrl(url, generation), "all", failure);
  return files.reduce((txid, { maxTxid }) => Math.max(txid, maxTxid), 0);
}

/**
 * Returns the replica's newest generation and its last transaction ID. A generation exists if a server has claimed it
 * or if it contains data. Checking for data covers the case that the claims were deleted.
 */
export async function newestGeneration(
  url: string,
  failure: string,
): Promise<{ generation: number; txid: number }> {
  let generation = 1;
  while (
    (await isGenerationClaimed(url, generation + 1, failure)) ||
    (await readLastTransactionId(url, generation + 1, failure)) > 0
  )
    generation += 1;
  return { generation, txid: await readLastTransactionId(url, generation, failure) };
}

/**
 * Claims a generation by replicating an empty database whose SQLite user version is `id`. The claim has to be a
 * database because Holdfast can write to the replica's storage only through Litestream.
 */
export async function claimGeneration(
  url: string,
  generation: number,
  id: number,
  failure: string,
): Promise<void> {
  await withClaimFile(async (file) => {
    new Database(file).exec(`PRAGMA user_version = ${id}`).close();
    await runLitestream(["replicate", "-once", file, claimUrl(url, generation)], failure, {
      timeoutMs: LIST_TIMEOUT_MS,
    });
  });
  if (!(await isGenerationClaimed(url, generation, failure)))
    throw new CliError(`${failure}: the claim was not stored`);
}

export function readClaimId(url: string, generation: number, failure: string): Promise<number> {
  return withClaimFile(async (file) => {
    await runLitestream(["restore", "-o", file, claimUrl(url, generation)], failure, {
      timeoutMs: LIST_TIMEOUT_MS,
    });
    return readFileSync(file).readInt32BE(USER_VERSION_OFFSET);
  });
}

function withClaimFile<T>(work: (file: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-claim-"));
  return withFolderCleanup(folder, () => work(join(folder, "claim.sqlite")));
}

export function replicaTakenOverMessage(url: string): string {
  return `another server has taken over the replica ${describeReplica(url)}, so this data is out of date; inspect it with --offline, or replace it with holdfast restore --replace`;
}
