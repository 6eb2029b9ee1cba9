import { sumUnits } from "./audit.ts";
import { type Room, roomAfterJob } from "./crowding.ts";
import { OPEN_GRANTS_MAX } from "./grants.ts";
import { takeUnitsInOrder } from "./quota.ts";
import type { GrantId } from "./types.ts";

/*
 * Usage on a free plan can spend the included units that a running job held on an earlier plan. Had the job ended
 * first, it would have had those units, and the usage that came last would have gone without. So a job that lacks
 * units takes the place of the cycle's latest included usage. It pays where that usage had a price, and regains the
 * units where it had none.
 */

/** A budget remembers this many stays, so that switching plans cannot grow its row without bound. */
const STAYS_MAX = 20;

/** Work without a price beside running jobs, until a plan change or priced work follows it. */
export interface FreeStay {
  /** When it began. Only a job from before can regain its units. */
  readonly atMs: number;
  /** The included units that it has spent, and that a job can still regain. */
  readonly units: number;
  /** The included units that other work has spent between this stay and the next. */
  readonly laterUnits: number;
  /** What grants would have paid of this usage, had the jobs come first. */
  readonly grantUnits: number;
  /** What later priced work has taken from grants. */
  readonly takenUnits: number;
  readonly room?: Room;
  /** The grants that could have paid for its usage, and what jobs have not paid because those have ended. */
  readonly grantIds?: GrantId[];
  readonly lapsedUnits?: number;
}

/** What one entry has changed in the stay with this time. */
export interface StayShare {
  readonly atMs: number;
  readonly units: number;
  /** Set only for work that no job regains. */
  readonly laterUnits?: number;
  /** How far the entry has lowered the stay's `grantUnits`. */
  readonly grantUnits?: number;
}

/** The part of a job's hold that extensions added during the stay with this time. */
export interface StayHold {
  readonly atMs: number;
  readonly fromUnits: number;
  readonly untilUnits: number;
}

export interface Shortage {
  readonly startMs: number;
  /** The job's usage that its first plan no longer has for free, without extensions after a change. */
  readonly lackingUnits: number;
  /** The latest included usage, which exceeds what that plan and the free plans include. The job cannot take its place. */
  readonly overUnits: number;
}

/** How a job that spans a change affects the stays. */
export interface Claim extends Shortage {
  /** The usage that the job held in the budget on its first plan, and whether that plan had no price. */
  readonly heldUnits: number;
  readonly wasFree: boolean;
  /** Its usage by the time at which it was held: at the job's start, and then in each stay with an extension. */
  readonly holds: readonly StayShare[];
  /** The included units that its extensions without a price spend. */
  readonly extendedFreeUnits: number;
  /** The part of `lackingUnits` that the job takes from the stays, for free or from a grant. */
  readonly regainedUnits: number;
  /** The part of `regainedUnits` that grants would have paid for, and that is therefore not free. */
  readonly grantUnits: number;
  /** Its own free units that grants pay for instead, and the included units that its plan has left. See crowding.ts. */
  readonly owedUnits: number;
  readonly includedUnits: number;
  /** The units that stay free, because the grants that would have paid for them have ended. */
  readonly lapsedUnits: number;
  /** The usage that would not have been free at the job's start either. */
  readonly restUnits: number;
}

interface Work {
  /** The cycle's included units that the work has spent. */
  readonly spentUnits: number;
  readonly prepaidUnits?: number;
  readonly isPriced?: boolean;
}

interface Layer {
  readonly stay: FreeStay;
  readonly units: number;
}

export interface Counted {
  readonly stays: FreeStay[];
  readonly shares: StayShare[];
}

export function staysSince(stays: readonly FreeStay[] = [], startMs: number): FreeStay[] {
  return stays.filter(({ atMs }) => atMs >= startMs);
}

/** Returns the stays, ending with one to which work without a price can be added now. */
export function withOpenStay(stays: FreeStay[] = [], nowMs: number, planChangedAtMs: number = 0): FreeStay[] {
  const { atMs: lastMs = -1, laterUnits } = stays.at(-1) ?? {};
  if (lastMs >= planChangedAtMs && laterUnits === 0) return stays;
  const atMs = Math.max(nowMs, planChangedAtMs, lastMs + 1);
  return [...stays, { atMs, units: 0, laterUnits: 0, grantUnits: 0, takenUnits: 0 }].slice(-STAYS_MAX);
}

/** Adds to a stay's `grantIds`, which are bounded like a customer's open grants. */
export function withGrantIds(earlier: readonly GrantId[] = [], added: readonly GrantId[]): GrantId[] {
  return [...new Set([...earlier, ...added])].slice(-OPEN_GRANTS_MAX);
}

/** Adds an extension to a job's earlier `holds`. */
export function withStayHold(holds: readonly StayHold[] = [], added: StayHold): StayHold[] {
  const { fromUnits } = holds.find(({ atMs }) => atMs === added.atMs) ?? added;
  return [...holds.filter(({ atMs }) => atMs !== added.atMs), { ...added, fromUnits }].slice(-STAYS_MAX);
}

/** Returns the included usage whose place a job takes, latest first: that of the stays, and that of `other` work. */
export function displacedBy(
  stays: readonly FreeStay[],
  { startMs, lackingUnits, overUnits }: Shortage,
): { free: Layer[]; other: Layer[] } {
  const layers = staysSince(stays, startMs).flatMap((stay) => [
    { stay, units: stay.units, isFree: true },
    { stay, units: stay.laterUnits, isFree: false },
  ]);
  const reachable = takeUnitsInOrder(layers, sumUnits(layers) - overUnits);
  const taken = takeUnitsInOrder(reachable.toReversed(), lackingUnits);
  return { free: taken.filter(({ isFree }) => isFree), other: taken.filter(({ isFree }) => !isFree) };
}

/** Returns what grants would have paid of the `free` usage, earliest first, if they now have `leftUnits` to spare. */
export function grantUnitsOf(free: readonly Layer[], leftUnits: number): number {
  let paidUnits = 0;
  for (const { stay, units } of free.toReversed()) {
    const openUnits = Math.min(stay.grantUnits, leftUnits + stay.takenUnits) - paidUnits;
    paidUnits += Math.max(0, Math.min(units, openUnits));
  }
  return paidUnits;
}

/** Counts work that no job regains, and that followed the stays from before `startMs`. */
export function addLaterWork(
  stays: readonly FreeStay[],
  startMs: number,
  { spentUnits, prepaidUnits = 0, isPriced = true }: Work,
): Counted {
  const last = stays.findLast(({ atMs }) => atMs < startMs);
  const add = (stay: FreeStay): FreeStay => ({
    ...stay,
    laterUnits: Math.max(0, stay.laterUnits + (stay === last ? spentUnits : 0)),
    takenUnits: Math.max(0, stay.takenUnits + (isPriced ? prepaidUnits : 0)),
  });
  return {
    stays: stays.map((stay) => (stay.atMs < startMs ? add(stay) : stay)),
    shares: last ? [{ atMs: last.atMs, units: 0, laterUnits: spentUnits }] : [],
  };
}

/** Adds the regainable units of `shares` to their stays, or with a `sign` of -1 removes them. */
export function addFreeWork(
  stays: readonly FreeStay[],
  shares: readonly StayShare[],
  sign: 1 | -1 = 1,
): FreeStay[] {
  return stays.map((stay) => {
    const units = sumUnits(shares.filter(({ atMs }) => atMs === stay.atMs));
    return { ...stay, units: Math.max(0, stay.units + sign * units) };
  });
}

/** Moves the units that a job has displaced to the time of its start. Its priced extensions count as the latest work. */
export function settleClaim(
  stays: readonly FreeStay[],
  claim: Claim,
  { spentUnits, prepaidUnits = 0, isPriced }: Work,
): Counted {
  const { free, other } = displacedBy(stays, claim);
  const regained = takeUnitsInOrder(free, claim.regainedUnits);
  const unitsOf = (layers: Layer[], stay: FreeStay): number =>
    layers.find((layer) => layer.stay === stay)?.units ?? 0;
  const grantUnits = claim.grantUnits + claim.owedUnits;
  const takenUnits = Math.max(0, prepaidUnits - claim.restUnits) - grantUnits;
  const usage = { units: claim.heldUnits, includedUnits: claim.includedUnits };
  const displace = (stay: FreeStay): FreeStay => ({
    ...stay,
    units: stay.units - unitsOf(regained, stay),
    laterUnits: stay.laterUnits - unitsOf(other, stay),
    grantUnits: Math.max(0, stay.grantUnits - grantUnits - claim.lapsedUnits),
    lapsedUnits: (stay.lapsedUnits ?? 0) + claim.lapsedUnits,
    takenUnits: Math.max(0, stay.takenUnits + takenUnits),
    room: stay.room && roomAfterJob(stay.room, usage),
  });
  const rest = stays.map((stay) => (stay.atMs < claim.startMs ? stay : displace(stay)));

  // An earlier job can regain the included units that this one held without a price.
  const extendedUnits = Math.min(spentUnits, claim.extendedFreeUnits);
  const ownUnits = Math.min(spentUnits - extendedUnits, claim.heldUnits);
  // Usage fills free extensions before priced ones, so the last of them can have more than its position shows.
  const holds = claim.holds.map((hold) =>
    hold === claim.holds.at(-1) ? { ...hold, units: Infinity } : hold,
  );
  const freeHolds = claim.wasFree
    ? takeUnitsInOrder(holds, ownUnits + extendedUnits)
    : takeUnitsInOrder(holds.slice(1), extendedUnits);
  const shares = freeHolds.flatMap(({ atMs, units }) => {
    const stay = stays.findLast((each) => each.atMs <= atMs);
    return stay ? [{ atMs: stay.atMs, units }] : [];
  });
  const movedUnits = (claim.wasFree ? 0 : ownUnits) + sumUnits([...regained, ...other]);
  const own = addLaterWork(rest, claim.startMs, { spentUnits: movedUnits, prepaidUnits, isPriced });
  const laterUnits = spentUnits - extendedUnits - ownUnits;
  const later = addLaterWork(own.stays, Infinity, { spentUnits: laterUnits });
  return { stays: addFreeWork(later.stays, shares), shares: [...shares, ...later.shares] };
}
