import type { MeterRead, MeterRecord } from "./meters.ts";

export type CycleTotal =
  | { readonly kind: "total"; readonly totalUnits: number }
  | { readonly kind: "unknown"; readonly reason: string };

/** Half-open, as everywhere. */
export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

type Records = Pick<MeterRead, "records" | "truncated">;

/**
 * The total of the cycle that the provider is in. Kinde tells it as long as the agreement grants the feature; of one that
 * has ended it tells the records only, and the newest of them has the total.
 */
export function liveTotalOf(read: Records & Pick<MeterRead, "totalUnits">): CycleTotal {
  if (read.totalUnits !== null) return { kind: "total", totalUnits: read.totalUnits };
  return totalOfCycle(read, { startMs: Number.NEGATIVE_INFINITY, endMs: Number.POSITIVE_INFINITY });
}

/**
 * The total with which a cycle has closed, which Kinde does not tell: what the last write in it left. A write is in the
 * cycle that Kinde was in when it came, whatever time it says; so the first record used after the end closes the cycle,
 * and what was made after it with an older time does not count here.
 */
export function totalOfCycle(read: Records, { startMs, endMs }: Span): CycleTotal {
  const isNewestFirst = areNewestFirst(read.records);
  if (read.truncated && !isNewestFirst) return unknown("the meter has more records than could be read");
  const oldestFirst = isNewestFirst ? read.records.toReversed() : read.records;
  const firstMade = oldestFirst.findIndex(({ usedAtMs }) => usedAtMs >= startMs);
  const firstLater = oldestFirst.findIndex(({ usedAtMs }) => usedAtMs >= endMs);
  const made =
    firstMade === -1 ? [] : oldestFirst.slice(firstMade, firstLater === -1 ? undefined : firstLater);
  const last = made.findLast(({ totalAfterUnits }) => totalAfterUnits !== null);
  if (last !== undefined) return { kind: "total", totalUnits: last.totalAfterUnits! };
  if (made.length > 0) return unknown("the provider returned no total for its records");
  // Only a record from before the cycle shows that the list goes back far enough.
  const isWhole = !read.truncated || firstMade > 0;
  return isWhole
    ? { kind: "total", totalUnits: 0 }
    : unknown("the meter has more records than could be read");
}

/** By most of their times: single ones may be dated back. Kinde gives the newest first; times that are equal tell nothing. */
function areNewestFirst(listed: readonly MeterRecord[]): boolean {
  let falls = 0;
  for (const [index, { usedAtMs }] of listed.entries()) {
    if (index > 0) falls += Math.sign(listed[index - 1]!.usedAtMs - usedAtMs);
  }
  return falls >= 0;
}

function unknown(reason: string): CycleTotal {
  return { kind: "unknown", reason };
}
