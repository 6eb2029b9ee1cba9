// Holdfast's files are private to the user who creates them. A command that runs as another user, as under sudo, would
// leave files that the service cannot open.
import { spawnSync } from "node:child_process";
import { accessSync, constants, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PRIVATE_FILE_MODE } from "../../lib/shared/private-files.ts";
import { CliError } from "../support/cli.ts";

const ROOT_UID = 0;

/**
 * Throws a CliError that names the owner, unless this user may add files to `folder`. The owner is that of the `marker`
 * file, because a mounted folder often belongs to another user than its contents. Without that file, it is the folder's
 * owner, but anyone other than root who can write to the folder is accepted.
 */
export function requireOwner(folder: string, marker: string | undefined): void {
  const markerUid = marker === undefined ? undefined : uidOf(join(folder, marker));
  const ownerUid = markerUid ?? uidOf(folder);
  const ownUid = process.geteuid?.();
  if (ownerUid === undefined || ownUid === undefined || ownerUid === ownUid) return;
  const newUid = uidOfNewFile(folder);
  if (newUid === ownerUid || (markerUid === undefined && newUid !== undefined && ownUid !== ROOT_UID)) return;
  const [owner, user] = [userName(ownerUid), userName(ownUid)];
  throw new CliError(
    `${folder} belongs to the user ${owner}, not ${user}; run this command with sudo -u ${owner}, or change the owner with chown -R`,
  );
}

/** Throws a CliError that names the owner of the first entry of `folder` that another user has left inaccessible. */
export function requireUsableEntries(folder: string, isNeeded: (name: string) => boolean): void {
  for (const name of readdirSync(folder).filter(isNeeded)) {
    const path = join(folder, name);
    const uid = uidOf(path);
    if (uid === undefined || uid === process.geteuid?.() || isAccessible(path)) continue;
    throw new CliError(
      `${path} belongs to the user ${userName(uid)}, so this user cannot use it; change the owner of ${folder} with chown -R`,
    );
  }
}

/** Undefined if the path is missing or cannot be reached. The caller's next step reports that. */
function uidOf(path: string): number | undefined {
  try {
    return statSync(path).uid;
  } catch {
    return undefined;
  }
}

/** Some network and container file systems assign their own owner to every new file. Undefined if none can be created. */
function uidOfNewFile(folder: string): number | undefined {
  const path = join(folder, `write-test.${process.pid}`);
  try {
    writeFileSync(path, "", { mode: PRIVATE_FILE_MODE, flag: "wx" });
  } catch {
    return undefined;
  }
  const uid = uidOf(path);
  rmSync(path, { force: true });
  return uid;
}

function isAccessible(path: string): boolean {
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** A user without a name is written as sudo accepts it in a shell. */
function userName(uid: number): string {
  const { status, stdout } = spawnSync("id", ["-nu", String(uid)], { encoding: "utf8" });
  return status === 0 ? stdout.trim() : `'#${uid}'`;
}
