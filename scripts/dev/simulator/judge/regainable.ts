/** The usage without a price between two plan changes. */
interface Stay {
  readonly atMs: number;
  /** The included units that a job can regain, and those that other work has spent until the next stay. */
  units: number;
  laterUnits: number;
  /** What grants would have paid of the usage, had the jobs come first, and what priced work has taken since. */
  grantUnits: number;
  takenUnits: number;
}

/** What a job that spans a change takes from the stays since its start. */
export interface Claim {
  readonly startMs: number;
  readonly heldUnits: number;
  readonly lackingUnits: number;
  readonly regainedUnits: number;
  readonly grantUnits: number;
  readonly restUnits: number;
}

interface FreeUsage {
  readonly nowMs: number;
  readonly changedAtMs: number;
  /** The cycle's included units that it has spent. */
  readonly spentUnits: number;
  /** How far it and the holds exceed the limit. */
  readonly excessUnits: number;
  /** The grants' units that no job holds. */
  readonly openUnits: number;
  readonly isLimitFirst: boolean;
}

const atLeastZero = (units: number): number => Math.max(0, units);

/** The included units that usage without a price has spent beside running jobs, in one feature and cycle. */
export class RegainableUnits {
  /** The units that jobs have regained. They count as usage without a price. */
  regainedUnits: number = 0;
  private stays: Stay[] = [];

  since(startMs: number): Stay[] {
    return this.stays.filter(({ atMs }) => atMs >= startMs);
  }

  /** Returns the usage whose place a job takes, latest first. */
  private displaced(startMs: number, lackingUnits: number): { stay: Stay; other: number; free: number }[] {
    let leftUnits = lackingUnits;
    return this.since(startMs)
      .toReversed()
      .map((stay) => {
        const other = Math.min(leftUnits, stay.laterUnits);
        const free = Math.min(leftUnits - other, stay.units);
        leftUnits -= other + free;
        return { stay, other, free };
      });
  }

  /** Returns how many units a job regains, and how many go to `other` work. Its plan is overspent by `overUnits`. */
  of(startMs: number, lackingUnits: number, overUnits: number): { units: number; otherUnits: number } {
    let [units, otherUnits, allUnits] = [0, 0, 0];
    for (const { stay, other, free } of this.displaced(startMs, lackingUnits)) {
      units += free;
      otherUnits += other;
      allUnits += stay.units;
    }
    return { units: Math.min(units, atLeastZero(allUnits - overUnits)), otherUnits };
  }

  /** Returns what grants would have paid of the displaced usage, if they now have `leftUnits` to spare. */
  grantUnitsOf(startMs: number, lackingUnits: number, leftUnits: number): number {
    return this.displaced(startMs, lackingUnits).reduceRight(
      (paid, { stay, free }) =>
        Math.max(paid, Math.min(paid + free, stay.grantUnits, leftUnits + stay.takenUnits)),
      0,
    );
  }

  /** Counts usage without a price, and returns the part that jobs can regain. */
  addFree(usage: FreeUsage): { atMs: number; units: number } {
    const { nowMs, changedAtMs, spentUnits, excessUnits, openUnits } = usage;
    const units = atLeastZero(spentUnits - atLeastZero(excessUnits - openUnits));
    this.addWork(changedAtMs, spentUnits - units, 0);
    for (const stay of this.stays)
      stay.grantUnits = Math.max(stay.grantUnits, Math.min(openUnits + stay.takenUnits, excessUnits));
    const atMs = Math.max(nowMs, changedAtMs);
    if (units > 0 && this.since(changedAtMs).length === 0)
      this.stays.push({ atMs, units: 0, laterUnits: 0, grantUnits: 0, takenUnits: 0 });
    const [stay] = this.since(changedAtMs);
    if (stay === undefined) return { atMs, units };
    stay.units += units;
    stay.grantUnits = Math.min(openUnits + stay.takenUnits, usage.isLimitFirst ? excessUnits : Infinity);
    return { atMs: stay.atMs, units };
  }

  /** Counts work that began at `startMs` and that no job regains. */
  addWork(startMs: number, spentUnits: number, takenUnits: number): void {
    const earlier = this.stays.filter(({ atMs }) => atMs < startMs);
    for (const stay of earlier) stay.takenUnits = atLeastZero(stay.takenUnits + takenUnits);
    const last = earlier.at(-1);
    if (last) last.laterUnits = atLeastZero(last.laterUnits + spentUnits);
  }

  settle(claim: Claim, spentUnits: number, prepaidUnits: number, costsMoney: boolean): void {
    const ownUnits = Math.min(spentUnits, claim.heldUnits);
    let [leftUnits, movedUnits] = [claim.regainedUnits, ownUnits];
    for (const { stay, other, free } of this.displaced(claim.startMs, claim.lackingUnits)) {
      const regainedUnits = Math.min(free, leftUnits);
      leftUnits -= regainedUnits;
      movedUnits += other + regainedUnits;
      stay.units -= regainedUnits;
      stay.laterUnits -= other;
      stay.grantUnits = atLeastZero(stay.grantUnits - claim.grantUnits);
      stay.takenUnits = atLeastZero(
        stay.takenUnits + atLeastZero(prepaidUnits - claim.restUnits) - claim.grantUnits,
      );
    }
    this.addWork(claim.startMs, movedUnits, costsMoney ? prepaidUnits : 0);
    this.addWork(Infinity, spentUnits - ownUnits, 0);
  }

  /** Returns how many of a refund's included `units` stay spent, because a job has them. */
  refund(startMs: number, units: number, regainableUnits: number, prepaidUnits: number): number {
    const spentUnits = Math.min(regainableUnits, this.regainedUnits);
    this.regainedUnits -= spentUnits;
    const stay = this.stays.find(({ atMs }) => atMs === startMs);
    if (stay) stay.units = atLeastZero(stay.units - regainableUnits + spentUnits);
    this.addWork(startMs, regainableUnits - units, -prepaidUnits);
    return spentUnits;
  }
}
