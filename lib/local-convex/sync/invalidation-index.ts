/**
 * Finds the readers that a commit invalidates. Readers are grouped by key space. Single-key reads, such as those of
 * `db.get`, are looked up by key, so only the range reads in the same space need to be scanned.
 */
import { smallestKeyAfter, intervalContains, type ReadInterval, type WrittenKeys } from "../read-set.ts";

interface Space<Reader> {
  points: Map<string, Set<Reader>>;
  ranges: Map<Reader, ReadInterval[]>;
}

export class InvalidationIndex<Reader> {
  private readonly spaces = new Map<number, Space<Reader>>();
  private readonly intervals = new Map<Reader, readonly ReadInterval[]>();

  /** Replaces the intervals that a reader depends on. */
  set(reader: Reader, intervals: readonly ReadInterval[]): void {
    this.delete(reader);
    this.intervals.set(reader, intervals);
    for (const interval of intervals) {
      if (interval.lo === interval.hi) continue;
      const space = this.spaces.getOrInsertComputed(interval.space, () => ({
        points: new Map(),
        ranges: new Map(),
      }));
      if (interval.hi === smallestKeyAfter(interval.lo))
        space.points.getOrInsert(interval.lo, new Set()).add(reader);
      else space.ranges.getOrInsert(reader, []).push(interval);
    }
  }

  delete(reader: Reader): void {
    const intervals = this.intervals.get(reader);
    if (intervals === undefined) return;
    this.intervals.delete(reader);
    for (const { space: id, lo } of intervals) {
      const space = this.spaces.get(id);
      if (space === undefined) continue;
      const readers = space.points.get(lo);
      readers?.delete(reader);
      if (readers?.size === 0) space.points.delete(lo);
      space.ranges.delete(reader);
      if (space.points.size === 0 && space.ranges.size === 0) this.spaces.delete(id);
    }
  }

  /** Returns the readers that have a written key inside one of their intervals. */
  touchedBy(written: WrittenKeys): Set<Reader> {
    const touched = new Set<Reader>();
    for (const [id, keys] of written) {
      const space = this.spaces.get(id);
      if (space === undefined) continue;
      for (const key of keys) for (const reader of space.points.get(key) ?? []) touched.add(reader);
      if (space.ranges.size === 0) continue;
      const sorted = keys.toSorted(byCodeUnits);
      for (const [reader, ranges] of space.ranges)
        if (!touched.has(reader) && ranges.some((range) => isTouched(range, sorted))) touched.add(reader);
    }
    return touched;
  }
}

/** Whether any of `keys`, which must be sorted ascending, lies in the interval. */
function isTouched(interval: ReadInterval, keys: readonly string[]): boolean {
  let [from, to] = [0, keys.length];
  while (from < to) {
    const middle = (from + to) >> 1;
    if (keys[middle]! < interval.lo) from = middle + 1;
    else to = middle;
  }
  return from < keys.length && intervalContains(interval, keys[from]!);
}

function byCodeUnits(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
