/** Computes a customer's billing cycles by stepping through them from a date before the run. */

export interface Cycle {
  readonly name: string;
  readonly startMs: number;
  readonly endMs: number;
  /** The billing cycle's planned length, even if the cycle was ended early. */
  readonly periodMs: number;
  readonly plannedEndMs: number;
  /**
   * The yearly term that contains this cycle, from one anniversary of the cycle anchor (the time from which cycles are
   * counted) to the next.
   */
  readonly term: { readonly startMs: number; readonly endMs: number };
}

const FIRST_MS = Date.UTC(2026, 7, 15);

export class Cycles {
  readonly restarts: number[] = [];
  private readonly firstAnchorMs: number;

  constructor(firstAnchorMs: number) {
    this.firstAnchorMs = firstAnchorMs;
  }

  /** Ends the current billing cycle at `atMs` and starts a new one. Later cycles are counted from `atMs`. */
  restart(atMs: number): void {
    this.restarts.push(atMs);
  }

  at(atMs: number): Cycle {
    return this.until(atMs).at(-1)!;
  }

  /** Every cycle that has started by an instant. */
  until(atMs: number): Cycle[] {
    const cycles: Cycle[] = [];
    let anchorMs = this.firstAnchorMs;
    let startMs = anniversaryAfter(anchorMs, FIRST_MS);
    for (let index = 0; startMs <= atMs;) {
      const plannedEndMs = anniversaryAfter(anchorMs, startMs);
      const restartMs = this.restarts[index] ?? Infinity;
      const endMs = Math.min(plannedEndMs, restartMs);
      const month = new Date(startMs).toISOString().slice(0, 7);
      const number = cycles.filter(({ name }) => name.startsWith(month)).length + 1;
      const name = number === 1 ? month : `${month}.${number}`;
      cycles.push({
        name,
        startMs,
        endMs,
        plannedEndMs,
        periodMs: plannedEndMs - startMs,
        term: termOf(anchorMs, startMs),
      });
      if (restartMs < plannedEndMs) [anchorMs, index] = [restartMs, index + 1];
      startMs = endMs;
    }
    return cycles;
  }
}

/**
 * Returns the yearly term that contains `atMs`. It ignores February 29, because no simulated customer's cycles are
 * counted from that day.
 */
function termOf(anchorMs: number, atMs: number): Cycle["term"] {
  const startIn = (year: number): number => new Date(anchorMs).setUTCFullYear(year);
  const year = new Date(atMs).getUTCFullYear() - Number(startIn(new Date(atMs).getUTCFullYear()) > atMs);
  return { startMs: startIn(year), endMs: startIn(year + 1) };
}

/**
 * Returns the first time after `afterMs` with the anchor's day of the month and time of day. A month that is too short
 * uses its last day.
 */
function anniversaryAfter(anchorMs: number, afterMs: number): number {
  const [anchor, after] = [new Date(anchorMs), new Date(afterMs)];
  for (let month = after.getUTCMonth(); ; month += 1) {
    const lastDay = new Date(Date.UTC(after.getUTCFullYear(), month + 1, 0)).getUTCDate();
    const atMs = new Date(anchor).setUTCFullYear(
      after.getUTCFullYear(),
      month,
      Math.min(anchor.getUTCDate(), lastDay),
    );
    if (atMs > afterMs) return atMs;
  }
}
