// Litestream keeps its recent transactions in local files, and the newest one is its position in the database's log. If
// a power failure leaves one of them incomplete, Litestream fails on it forever.
import { closeSync, existsSync, fstatSync, openSync, readdirSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";
import { consumeOrderlyStopRecord } from "../../lib/local-convex/orderly-stop.ts";
import { ENGINE_FILE, REPLICA_FOLDER } from "./files.ts";

/** A file in Litestream's LTX format starts with a header, and ends with the size of its index and two checksums. */
const HEADER_BYTES = 100;
const TAIL_BYTES = 24;
/** This bit is set in the first byte of every checksum. */
const CHECKSUM_FLAG = 0x80;

export const localStateFolder = (dataDir: string): string => join(dataDir, REPLICA_FOLDER, "state");

/** Whether one of Litestream's local files is incomplete, or missing from the sequence. Litestream must be stopped. */
export function isLocalStateDamaged(dataDir: string): boolean {
  const folder = join(localStateFolder(dataDir), "ltx", "0");
  if (!existsSync(folder)) return false;
  const names = readdirSync(folder)
    .filter((name) => name.endsWith(".ltx"))
    .toSorted();
  // A file's name starts with its transaction's ID.
  const txids = names.map((name) => Number.parseInt(name, 16));
  return names.some((name, index) => txids[index] !== txids[0]! + index || !isComplete(join(folder, name)));
}

/**
 * Makes Litestream continue from the replica's last transaction. The engine must empty its write-ahead log before
 * Litestream starts again. Litestream then uploads the whole database, which includes the transactions of the discarded
 * files. Otherwise it could skip them without noticing.
 */
export function discardLocalState(dataDir: string): void {
  // Without this record, the engine empties its log when it starts.
  consumeOrderlyStopRecord(join(dataDir, ENGINE_FILE));
  rmSync(localStateFolder(dataDir), { recursive: true, force: true });
  console.error("holdfast: Litestream's local files were damaged, so it uploads the whole database again");
}

function isComplete(file: string): boolean {
  const descriptor = openSync(file, "r");
  try {
    const { size } = fstatSync(descriptor);
    if (size < HEADER_BYTES + TAIL_BYTES) return false;
    const [head, tail] = [Buffer.alloc(3), Buffer.alloc(TAIL_BYTES)];
    readSync(descriptor, head, { position: 0 });
    readSync(descriptor, tail, { position: size - TAIL_BYTES });
    const indexBytes = tail.readBigUInt64BE(0);
    return head.toString() === "LTX" && indexBytes > 0 && indexBytes < size && tail[16]! >= CHECKSUM_FLAG;
  } finally {
    closeSync(descriptor);
  }
}
