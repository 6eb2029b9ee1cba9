/**
 * Generates internal ids: 8 bytes of creation time in an order-preserving encoding, then 8 random bytes. Creation times
 * are unique and increasing, so sorting documents by id also sorts them by creation time.
 */
import type { Random } from "./random.ts";
import type { Storage } from "./storage.ts";
import { encodeNumberKey } from "./values/order-key.ts";

const view = new DataView(new ArrayBuffer(8));

/** Returns the smallest double that is greater than the positive number `value`. */
function nextUp(value: number): number {
  view.setFloat64(0, value);
  view.setBigUint64(0, view.getBigUint64(0) + 1n);
  return view.getFloat64(0);
}

/** Decodes the creation time at the start of an internal id. It is a positive double, stored with its sign bit flipped. */
function decodeCreationTime(internalId: string): number {
  const bytes = Buffer.from(internalId.slice(0, 8), "latin1");
  bytes[0]! &= 0x7f;
  return bytes.readDoubleBE(0);
}

export class InternalIds {
  private lastCreationMs: number;
  private readonly random: Random;

  constructor(storage: Storage, tableNumbers: readonly number[], random: Random) {
    this.random = random;
    const newest = tableNumbers.map((number) => storage.lastInternalId(number)).filter((id) => id !== null);
    this.lastCreationMs = Math.max(0, ...newest.map(decodeCreationTime));
  }

  next(nowMs: number): { internalId: string; creationTimeMs: number } {
    const creationTimeMs = nowMs > this.lastCreationMs ? nowMs : nextUp(this.lastCreationMs);
    this.lastCreationMs = creationTimeMs;
    const { random } = this;
    const tail = bytes(random.nextUint32()) + bytes(random.nextUint32());
    return { internalId: encodeNumberKey(creationTimeMs).slice(1) + tail, creationTimeMs };
  }
}

function bytes(word: number): string {
  return String.fromCharCode(word >>> 24, (word >>> 16) & 0xff, (word >>> 8) & 0xff, word & 0xff);
}
