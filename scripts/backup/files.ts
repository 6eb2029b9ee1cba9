// What a backup consists of: which files of a data directory, in what order, and the manifest that proves them whole.
import { createHash } from "node:crypto";
import { createReadStream, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { CliError } from "../support/cli.mjs";

/** The database of local-convex and the state of the Kinde emulator, by their names in the data directory. */
export const ENGINE_FILE = "convex.sqlite";
export const EMULATOR_FILE = "kinde.sqlite";
export const SPOOL_FOLDER = "spool";
/** Litestream's configuration and its position in the replica. */
export const REPLICA_FOLDER = "litestream";
export const MANIFEST = "manifest.json";

/** Copied as they are: nobody changes them while the stack runs, or a reader finds the old or the new one whole. */
const PLAIN_FILES = [
  "server-secret",
  "operator-key",
  "kinde-client-secret",
  "kinde-m2m-secret",
  "kinde-control-key",
  "clock.json",
];
/** Clicks, or the usage of one model call. */
const SEGMENT = /^(?:[0-9a-f]{32}\.\d{8}\.clicks|\w+\.usage)$/;
/** Clicks that the ledger refused and records that could not be read: a person decides, and they are nowhere else. */
const SET_ASIDE = /^(?:[0-9a-f]{32}(?:\.refused|\.\d{8}\.damaged)|\w+\.usage\.damaged)$/;

const manifestShape = z.object({
  format: z.literal(1),
  madeAt: z.iso.datetime(),
  files: z.array(z.object({ path: z.string(), bytes: z.number().int().min(0), sha256: z.string() })).min(1),
});
export type Manifest = z.infer<typeof manifestShape>;

/** Secrets and clock of a data directory, as paths in it. */
export function plainFilesOf(dataDir: string): string[] {
  return PLAIN_FILES.filter((file) => existsSync(join(dataDir, file)));
}

/** Files of clicks and usage that are not in the ledger yet, as paths in the data directory. Locks stay with their processes. */
export const segmentsOf = (dataDir: string): string[] => spoolFilesOf(dataDir, SEGMENT);

/** To be asked for after the segments were copied: what is set aside of a segment is there before that one goes. */
export const setAsideOf = (dataDir: string): string[] => spoolFilesOf(dataDir, SET_ASIDE);

function spoolFilesOf(dataDir: string, kind: RegExp): string[] {
  const folder = join(dataDir, SPOOL_FOLDER);
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((name) => kind.test(name))
    .map((name) => join(SPOOL_FOLDER, name));
}

export async function makeManifest(
  folder: string,
  paths: readonly string[],
  madeAt: string,
): Promise<Manifest> {
  const files = [];
  for (const path of paths) {
    files.push({
      path,
      bytes: statSync(join(folder, path)).size,
      sha256: await sha256Of(join(folder, path)),
    });
  }
  return { format: 1, madeAt, files };
}

/** Reads the manifest of a backup and proves every file of it. Throws CliError that names what is wrong. */
export async function checkBackup(folder: string): Promise<Manifest> {
  const manifest = readManifest(folder);
  for (const { path, bytes, sha256 } of manifest.files) {
    if (!isPlace(path)) throw new CliError(`${folder}: the manifest lists an unexpected file, ${path}`);
    const file = join(folder, path);
    if (!existsSync(file)) throw new CliError(`${folder}: ${path} is missing`);
    const size = statSync(file).size;
    if (size !== bytes) throw new CliError(`${folder}: ${path} has ${size} bytes, not ${bytes}`);
    if ((await sha256Of(file)) !== sha256)
      throw new CliError(`${folder}: ${path} has been changed or damaged`);
  }
  return manifest;
}

function readManifest(folder: string): Manifest {
  let text: string;
  try {
    text = readFileSync(join(folder, MANIFEST), "utf8");
  } catch (cause) {
    throw new CliError(`${folder} is not a backup: ${MANIFEST} is missing`, { cause });
  }
  try {
    return manifestShape.parse(JSON.parse(text));
  } catch (cause) {
    throw new CliError(`${join(folder, MANIFEST)} is invalid or from an unsupported version`, { cause });
  }
}

/** A manifest comes from outside: it may not lead out of the data directory. */
function isPlace(path: string): boolean {
  if ([...PLAIN_FILES, ENGINE_FILE, EMULATOR_FILE].includes(path)) return true;
  const prefix = `${SPOOL_FOLDER}/`;
  const name = path.slice(prefix.length);
  return path.startsWith(prefix) && (SEGMENT.test(name) || SET_ASIDE.test(name));
}

async function sha256Of(file: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(file)) hash.update(chunk as Buffer);
  return hash.digest("hex");
}
