/** Work without a price beside running jobs, until a plan change or priced work follows it. */
interface Stay {
  readonly atMs: number;
  /** The included units that a job can regain, and those that other work has spent until the next stay. */
  units: number;
  laterUnits: number;
  /** What grants would have paid of the usage, had the jobs come first, and what priced work has taken since. */
  grantUnits: number;
  takenUnits: number;
  /** The grants that could have paid for the usage, and what jobs have saved because those have ended. */
  grantKeys?: readonly string[];
  lapsedUnits?: number;
  /** The part of a free limit that the usage took from running jobs. A `maxOverage` does not count included units. */
  room?: { planKey?: string; fromUnits: number; toUnits: number; isOverage: boolean };
}

/** What one charge has added to a stay, and how far it has lowered the stay's `grantUnits`. */
export type StayShare = Pick<Stay, "atMs" | "units"> & Partial<Pick<Stay, "laterUnits" | "grantUnits">>;

/** A job lacks `lackingUnits`, and its plan's included units are overspent by `overUnits`. */
interface Shortage {
  readonly startMs: number;
  readonly lackingUnits: number;
  readonly overUnits: number;
}

/** What a job that spans a change takes from the stays since its start. */
export interface Claim extends Shortage {
  readonly heldUnits: number;
  readonly wasFree: boolean;
  /** The usage that was held without a price, by the time of the hold. */
  readonly freeHolds: readonly StayShare[];
  readonly extendedFreeUnits: number;
  readonly regainedUnits: number;
  readonly grantUnits: number;
  readonly owedUnits: number;
  readonly lapsedUnits: number;
  readonly includedUnits: number;
  readonly restUnits: number;
}

interface FreeUsage {
  /** The cycle's included units that it has spent. */
  readonly spentUnits: number;
  readonly prepaidUnits: number;
  readonly heldUnits: number;
  /** What it leaves of the limit, which is negative beyond the limit. */
  readonly roomUnits: number;
  /** The grants' units that no job holds. */
  readonly openUnits: number;
  readonly isLimitFirst: boolean;
  /** Its units that are not included, if they took room from running jobs while a grant could have paid. */
  readonly crowdingUnits: number;
  readonly isOverage: boolean;
  readonly planKey: string | undefined;
  readonly grantKeys: readonly string[];
}

interface Refunded {
  readonly startMs?: number;
  readonly spansChange?: boolean;
  readonly stayShares?: StayShare[];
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

  open(nowMs: number, changedAtMs: number): Stay {
    const last = this.stays.at(-1);
    if (last && last.atMs >= changedAtMs && last.laterUnits === 0) return last;
    const atMs = Math.max(nowMs, changedAtMs, (last?.atMs ?? 0) + 1);
    this.stays.push({ atMs, units: 0, laterUnits: 0, grantUnits: 0, takenUnits: 0 });
    return this.stays.at(-1)!;
  }

  /** Returns the usage whose place a job takes, latest first. */
  displaced({ startMs, lackingUnits, overUnits }: Shortage): { stay: Stay; other: number; free: number }[] {
    let depth = 0;
    const reach = (units: number): number => {
      const top = depth;
      depth += units;
      return atLeastZero(Math.min(depth, overUnits + lackingUnits) - Math.max(top, overUnits));
    };
    return this.since(startMs)
      .toReversed()
      .map((stay) => ({ stay, other: reach(stay.laterUnits), free: reach(stay.units) }));
  }

  /** Returns what grants would have paid of the displaced usage, if they now have `leftUnits` to spare. */
  grantUnitsOf(shortage: Shortage, leftUnits: number): number {
    return this.displaced(shortage).reduceRight(
      (paid, { stay, free }) =>
        Math.max(paid, Math.min(paid + free, stay.grantUnits, leftUnits + stay.takenUnits)),
      0,
    );
  }

  /** Returns the `freeUnits` of a job that grants pay for, because later usage took their room in a free limit. */
  owedUnitsOf(stays: readonly Stay[], freeUnits: number, includedUnits: number, leftUnits: number): number {
    return stays.reduce((owed, { room, grantUnits, takenUnits }) => {
      if (room === undefined) return owed;
      const units = freeUnits - owed - (room.isOverage ? includedUnits : 0);
      const lostUnits = Math.min(units, room.toUnits) - room.fromUnits;
      return owed + atLeastZero(Math.min(lostUnits, grantUnits, leftUnits + takenUnits - owed));
    }, 0);
  }

  /** Adds usage without a price to the `open` stay. */
  addFree(
    open: Stay,
    {
      spentUnits,
      prepaidUnits,
      heldUnits,
      roomUnits,
      openUnits,
      isLimitFirst,
      crowdingUnits,
      isOverage,
      planKey,
      grantKeys,
    }: FreeUsage,
  ): StayShare[] {
    const excessUnits = atLeastZero(heldUnits - roomUnits);
    const jobUnits = heldUnits || this.stays.reduce((sum, stay) => sum + stay.units, spentUnits);
    const units = atLeastZero(spentUnits - atLeastZero(jobUnits - roomUnits - openUnits));
    this.addWork(open.atMs, spentUnits - units, 0);
    open.units += units;
    if (openUnits > 0 && (!isLimitFirst || excessUnits > 0))
      open.grantKeys = [...(open.grantKeys ?? []), ...grantKeys];
    const toUnits = Math.max(roomUnits + crowdingUnits, open.room?.toUnits ?? 0);
    if (crowdingUnits > 0) open.room = { planKey, fromUnits: atLeastZero(roomUnits), toUnits, isOverage };
    return this.stays.map((stay) => {
      const before = stay.grantUnits;
      const wantedUnits = stay === open && !isLimitFirst ? Infinity : excessUnits;
      stay.grantUnits = Math.max(stay.grantUnits, Math.min(openUnits + stay.takenUnits, wantedUnits));
      if (prepaidUnits > 0) stay.grantUnits = Math.min(stay.grantUnits, openUnits + stay.takenUnits);
      return {
        atMs: stay.atMs,
        units: stay === open ? units : 0,
        grantUnits: atLeastZero(before - stay.grantUnits),
      };
    });
  }

  /** Counts work that began at `startMs` and that no job regains. */
  addWork(startMs: number, spentUnits: number, takenUnits: number): StayShare[] {
    const earlier = this.stays.filter(({ atMs }) => atMs < startMs);
    for (const stay of earlier) stay.takenUnits = atLeastZero(stay.takenUnits + takenUnits);
    const last = earlier.at(-1);
    if (last) last.laterUnits = atLeastZero(last.laterUnits + spentUnits);
    return last ? [{ atMs: last.atMs, units: 0, laterUnits: spentUnits }] : [];
  }

  settle(claim: Claim, spentUnits: number, prepaidUnits: number, costsMoney: boolean): StayShare[] {
    const extendedUnits = Math.min(spentUnits, claim.extendedFreeUnits);
    const ownUnits = Math.min(spentUnits - extendedUnits, claim.heldUnits);
    const grantUnits = claim.grantUnits + claim.owedUnits;
    const takenUnits = atLeastZero(prepaidUnits - claim.restUnits) - grantUnits;
    let [leftUnits, movedUnits] = [claim.regainedUnits, claim.wasFree ? 0 : ownUnits];
    for (const { stay, other, free } of this.displaced(claim)) {
      const regainedUnits = Math.min(free, leftUnits);
      leftUnits -= regainedUnits;
      movedUnits += other + regainedUnits;
      stay.units -= regainedUnits;
      stay.laterUnits -= other;
      stay.grantUnits = atLeastZero(stay.grantUnits - grantUnits - claim.lapsedUnits);
      stay.lapsedUnits = (stay.lapsedUnits ?? 0) + claim.lapsedUnits;
      stay.takenUnits = atLeastZero(stay.takenUnits + takenUnits);
      if (stay.room === undefined) continue;
      const units = atLeastZero(claim.heldUnits - (stay.room.isOverage ? claim.includedUnits : 0));
      for (const end of ["fromUnits", "toUnits"] as const)
        stay.room[end] = atLeastZero(stay.room[end] - units);
    }
    this.addWork(claim.startMs, movedUnits, costsMoney ? prepaidUnits : 0);
    const laterUnits = spentUnits - extendedUnits - ownUnits;
    const shares = this.addWork(Infinity, laterUnits, 0);
    let freeUnits = extendedUnits + (claim.wasFree ? ownUnits : 0);
    for (const hold of claim.freeHolds) {
      const units = hold === claim.freeHolds.at(-1) ? freeUnits : Math.min(freeUnits, hold.units);
      freeUnits -= units;
      const stay = this.stays.findLast(({ atMs }) => atMs <= hold.atMs);
      if (stay === undefined) continue;
      stay.units += units;
      shares.push({ atMs: stay.atMs, units });
    }
    return shares;
  }

  /** Returns the room that a refunded charge used in its own stay, and in later ones. */
  returnRoom(
    { startMs = 0, spansChange, stayShares = [] }: Refunded,
    units: number,
    includedUnits: number,
  ): void {
    const later = stayShares.find((share) => share.laterUnits !== undefined);
    const own = this.stays.findLast(({ atMs }) => atMs <= startMs);
    for (const { room } of this.since(
      later ? Math.min(later.atMs + 1, spansChange ? startMs : Infinity) : (own?.atMs ?? 0),
    ))
      if (room) room.fromUnits += units + (room.isOverage ? 0 : includedUnits);
  }

  /** Returns how many of a refund's included `units` stay spent, because a job has them. */
  refund(startMs: number, units: number, prepaidUnits: number, shares: StayShare[] = []): number {
    const later = shares.find((share) => share.laterUnits !== undefined);
    const freeUnits = Math.min(
      units,
      shares.reduce((sum, share) => sum + share.units, 0),
    );
    const laterUnits = Math.min(units - freeUnits, later?.laterUnits ?? 0);
    const spentUnits = Math.min(freeUnits, this.regainedUnits);
    this.regainedUnits -= spentUnits;
    let leftUnits = freeUnits - spentUnits;
    for (const share of shares) {
      const stay = this.stays.find(({ atMs }) => atMs === share.atMs)!;
      stay.units = atLeastZero(stay.units - Math.min(leftUnits, share.units));
      stay.grantUnits += share.grantUnits ?? 0;
      leftUnits = atLeastZero(leftUnits - share.units);
    }
    if (later) this.addWork(later.atMs + 1, -laterUnits, -prepaidUnits);
    this.addWork(startMs, freeUnits + laterUnits - units, 0);
    return spentUnits;
  }
}
