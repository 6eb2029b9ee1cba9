import { sumUnits } from "./audit.ts";
import { takeUnitsInOrder } from "./quota.ts";

/*
 * Usage on a free plan can spend the included units that a running job held on an earlier plan. Had the job ended
 * first, it would have had those units, and the usage that came last would have gone without. So a job that lacks
 * units takes the place of the cycle's latest included usage. It pays where that usage had a price, and regains the
 * units where it had none.
 */

/** A budget remembers this many stays, so that switching plans cannot grow its row without bound. */
export const STAYS_MAX = 20;

/** The usage without a price between two plan changes, while jobs ran. */
export interface FreeStay {
  /** When its first usage was recorded. Only a job from before can regain its units. */
  readonly atMs: number;
  /** The included units that it has spent, and that a job can still regain. */
  readonly units: number;
  /** The included units that other work has spent between this stay and the next. */
  readonly laterUnits: number;
  /** What grants would have paid of this usage, had the jobs come first. */
  readonly grantUnits: number;
  /** What later priced work has taken from grants. */
  readonly takenUnits: number;
}

/** What a job that spans a change asks of the stays. It leaves out the units that the job held after a change. */
export interface Claim {
  readonly startMs: number;
  /** The usage that the job held in the budget. */
  readonly heldUnits: number;
  /** The part of it that the first plan no longer has for free. */
  readonly lackingUnits: number;
  /** The part of `lackingUnits` that the job takes from the stays, for free or from a grant. */
  readonly regainedUnits: number;
  /** The part of `regainedUnits` that grants would have paid for, and that is therefore not free. */
  readonly grantUnits: number;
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

export function staysBefore(stays: readonly FreeStay[], startMs: number): FreeStay[] {
  return stays.filter(({ atMs }) => atMs < startMs);
}

export function staysSince(stays: readonly FreeStay[] = [], startMs: number): FreeStay[] {
  return stays.filter(({ atMs }) => atMs >= startMs);
}

/** Returns the included usage whose place a job takes, latest first: that of the stays, and that of `other` work. */
export function displacedBy(
  stays: readonly FreeStay[],
  { startMs, lackingUnits }: Pick<Claim, "startMs" | "lackingUnits">,
): { free: Layer[]; other: Layer[] } {
  const layers = staysSince(stays, startMs)
    .toReversed()
    .flatMap((stay) => [
      { stay, units: stay.laterUnits, isFree: false },
      { stay, units: stay.units, isFree: true },
    ]);
  const taken = takeUnitsInOrder(layers, lackingUnits);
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

/** Counts work that follows the `stays`, and that no job regains. */
export function addLaterWork(
  stays: readonly FreeStay[],
  { spentUnits, prepaidUnits = 0, isPriced = true }: Work,
): FreeStay[] {
  return stays.map((stay) => ({
    ...stay,
    laterUnits: Math.max(0, stay.laterUnits + (stay === stays.at(-1) ? spentUnits : 0)),
    takenUnits: Math.max(0, stay.takenUnits + (isPriced ? prepaidUnits : 0)),
  }));
}

/** Moves the units that a job has displaced to the time of its start. Its extensions count as the latest work. */
export function settleClaim(
  stays: readonly FreeStay[],
  claim: Claim,
  { spentUnits, prepaidUnits = 0, isPriced }: Work,
): FreeStay[] {
  const { free, other } = displacedBy(stays, claim);
  const regained = takeUnitsInOrder(free, claim.regainedUnits);
  const ownUnits = Math.min(spentUnits, claim.heldUnits);
  const takenUnits = Math.max(0, prepaidUnits - claim.restUnits) - claim.grantUnits;
  const unitsOf = (layers: Layer[], stay: FreeStay): number =>
    layers.find((layer) => layer.stay === stay)?.units ?? 0;
  const earlier = staysBefore(stays, claim.startMs);
  const later = staysSince(stays, claim.startMs).map((stay) => ({
    atMs: stay.atMs,
    units: stay.units - unitsOf(regained, stay),
    laterUnits: stay.laterUnits - unitsOf(other, stay),
    grantUnits: Math.max(0, stay.grantUnits - claim.grantUnits),
    takenUnits: Math.max(0, stay.takenUnits + takenUnits),
  }));
  const own = { spentUnits: ownUnits + sumUnits([...regained, ...other]), prepaidUnits, isPriced };
  return addLaterWork([...addLaterWork(earlier, own), ...later], { spentUnits: spentUnits - ownUnits });
}

/** Removes refunded work that began at `startMs`. Its `freeUnits` were usage of the stay with that time. */
export function refundFromStays(
  stays: readonly FreeStay[],
  startMs: number,
  { freeUnits, spentUnits, prepaidUnits = 0 }: Work & { freeUnits: number },
): FreeStay[] {
  const earlier = addLaterWork(staysBefore(stays, startMs), {
    spentUnits: -spentUnits,
    prepaidUnits: -prepaidUnits,
  });
  const later = staysSince(stays, startMs).map((stay) =>
    stay.atMs === startMs ? { ...stay, units: Math.max(0, stay.units - freeUnits) } : stay,
  );
  return [...earlier, ...later];
}
