import type { Value } from "convex/values";
import * as fc from "fast-check";

// Small alphabets make values share prefixes. NUL, 0x01 and 0xFF probe the escapes of index keys, and U+FFFD and an
// emoji sort differently in UTF-16 and UTF-8.
const character = fc.constantFrom(...Array.from("\0\u0001\u000fabz\u007féÿ\u07ff\u0800\ud7ff\ue000\ufffd😀"));
const byte = fc.constantFrom(0, 1, 16, 127, 128, 254, 255);
const field = fc.constantFrom("a", "b", "ab", "a b", "A", "zz", "~", "toString", "constructor", "~~");

const scalars: readonly fc.Arbitrary<Value>[] = [
  fc.constantFrom(null, true, false),
  fc.oneof(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(-257n, 257n)),
  fc.double(),
  fc.constantFrom(0, -0, 1, -1, 255, 256, Number.NaN, Infinity, -Infinity),
  fc.string({ unit: character, maxLength: 4 }),
  fc.array(byte, { maxLength: 3 }).map((bytes) => Uint8Array.from(bytes).buffer),
];

export function convexValue(depth: number = 3): fc.Arbitrary<Value> {
  if (depth === 0) return fc.oneof(...scalars);
  return fc.oneof(...scalars, fc.array(convexValue(depth - 1), { maxLength: 3 }), convexObject(depth));
}

export function convexObject(depth: number = 3): fc.Arbitrary<Record<string, Value>> {
  return fc.dictionary(field, convexValue(depth - 1), { maxKeys: 3, noNullPrototype: true });
}
