/*
 * A free plan that has only a limit spends it before grants, and ignores what running jobs hold. Had a job from an
 * earlier plan ended first, it would have used a part of that limit, and grants would have paid for as much of the
 * later usage. So that job owes those units to the grants.
 */

/** What was left of a free plan's limit before and after usage that left too little for the running jobs. */
export interface Room {
  readonly planKey: string | null;
  readonly beforeUnits: number;
  readonly afterUnits: number;
  /** Whether the limit is a `maxOverage`, which included units do not count toward. */
  readonly isOverage: boolean;
}

/** Usage that a budget counts, and the part of it that is included. */
export interface BudgetUsage {
  readonly units: number;
  readonly includedUnits: number;
}

const unitsIn = ({ isOverage }: Room, { units, includedUnits }: BudgetUsage): number =>
  Math.max(0, units - (isOverage ? includedUnits : 0));

/** Returns how many of a job's `free` units it owes to the grants, if they now have `leftUnits` to spare. */
export function owedUnitsOf(
  stays: readonly { room?: Room; grantUnits: number; takenUnits: number }[],
  free: BudgetUsage,
  leftUnits: number,
): number {
  let owedUnits = 0;
  for (const { room, grantUnits, takenUnits } of stays) {
    if (room === undefined) continue;
    const crowdedUnits = Math.min(unitsIn(room, free) - owedUnits, room.beforeUnits) - room.afterUnits;
    const openUnits = Math.min(grantUnits, leftUnits + takenUnits - owedUnits);
    owedUnits += Math.max(0, Math.min(crowdedUnits, openUnits));
  }
  return owedUnits;
}

/** Returns the room as if a job's usage had come first. */
export function roomAfterJob(room: Room, usage: BudgetUsage): Room {
  const less = (units: number): number => Math.max(0, units - unitsIn(room, usage));
  return { ...room, beforeUnits: less(room.beforeUnits), afterUnits: less(room.afterUnits) };
}

export function roomAfterRefund(room: Room, usage: BudgetUsage): Room {
  return { ...room, afterUnits: room.afterUnits + unitsIn(room, usage) };
}
