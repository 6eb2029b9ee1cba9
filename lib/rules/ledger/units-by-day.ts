import { DAY_MS } from "../../shared/durations.ts";

interface Counted {
  readonly atMs: number;
  readonly units: number;
}

export interface UnitsByDay {
  /** Days of 24 hours, counted from 0; those without any units are left out. */
  readonly days: readonly { readonly day: number; readonly units: number }[];
  /** Where to go on when there are more rows; null at the end. */
  readonly nextFromMs: number | null;
}

/**
 * Adds up the first `rowsMax` of some rows, which come in the order of their time and one more than that when there are
 * more. `startMs` is where day 0 begins. So many rows must never be of one instant.
 */
export function unitsByDay(rows: readonly Counted[], startMs: number, rowsMax: number): UnitsByDay {
  const nextFromMs = rows[rowsMax]?.atMs ?? null;
  const days = new Map<number, number>();
  for (const { atMs, units } of rows) {
    // The last instant may not be complete: it opens the next answer.
    if (nextFromMs !== null && atMs >= nextFromMs) break;
    const day = Math.floor((atMs - startMs) / DAY_MS);
    days.set(day, (days.get(day) ?? 0) + units);
  }
  return { days: [...days].map(([day, units]) => ({ day, units })), nextFromMs };
}
