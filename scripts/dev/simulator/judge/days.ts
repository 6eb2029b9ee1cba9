import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { SumsByKey } from "../sums.ts";

/** A UTC day, and the number of units that the plan includes on that day. */
export interface Day {
  readonly number: number;
  readonly units: number;
}

export const dayAt = (atMs: number, units: number | undefined): Day | undefined =>
  units === undefined ? undefined : { number: Math.floor(atMs / DAY_MS), units };

/**
 * Usage that is eligible for a day's included units. If this usage is refunded, its included units go to other usage in
 * the same `group`.
 */
export interface DailyUnitsShare {
  readonly feature: string;
  readonly cycle: string;
  readonly day: number;
  readonly group: string;
  readonly units: number;
  /** Whether `units` can include overage. Otherwise they are all included, by the day or by the cycle. */
  readonly isPriced: boolean;
  /** The daily units that this usage received. It is 0 unless the group can also have billable usage. */
  readonly ownUnits: number;
}

/** Tracks which usage has received each day's included units. */
export class DailyUnits {
  /** The daily units used, by feature, cycle and day. */
  readonly given: SumsByKey = new SumsByKey();
  private readonly sums = new SumsByKey();
  /** What each share, with its refund, has added to the usage that daily units do not cover. */
  private readonly uncovered = new Map<DailyUnitsShare, number>();

  /** Returns the daily units used on one day, summed over all cycles. */
  givenOn(feature: string, day: number): number {
    return this.sums.of(`day ${feature} ${day}`);
  }

  givenIn(feature: string, cycle: string): number {
    return this.sums.of(`cycle ${feature} ${cycle}`);
  }

  give(share: DailyUnitsShare, units: number): void {
    this.add(share, share.units, units);
  }

  /**
   * Refunds some usage, and returns how many of the day's included units become available again. Other usage can
   * take over at most `passableUnits` of those that this usage received. The usage in `apart` has another price, so it
   * stays as it was paid.
   */
  refund(share: DailyUnitsShare, passableUnits: number, apart: readonly DailyUnitsShare[]): number {
    const apartUnits = apart
      .filter(({ group, isPriced }) => isPriced && group === share.group)
      .reduce((sum, each) => sum + this.uncovered.get(each)!, 0);
    const otherUnits = Math.max(
      0,
      this.sums.of(`used ${share.group}`) - share.units - Math.max(0, apartUnits),
    );
    const unusedUnits = Math.max(
      0,
      share.ownUnits - passableUnits,
      this.sums.of(`given ${share.group}`) - otherUnits,
    );
    this.add(share, -share.units, -unusedUnits);
    return unusedUnits;
  }

  private add(share: DailyUnitsShare, usedUnits: number, givenUnits: number): void {
    const { feature, cycle, day, group } = share;
    this.uncovered.set(share, (this.uncovered.get(share) ?? 0) + usedUnits - givenUnits);
    this.given.add(`${feature} ${cycle} ${day}`, givenUnits);
    this.sums.add(`used ${group}`, usedUnits);
    for (const name of [`given ${group}`, `day ${feature} ${day}`, `cycle ${feature} ${cycle}`])
      this.sums.add(name, givenUnits);
  }
}
