import type { Budget } from "../gate/types.ts";
import { UNITS_MAX } from "../shared/units.ts";

/**
 * The limit that leaves room for the unspent included units, and for what the billable ones leave of `maxOverageUnits`. So
 * 500 units of overage before an upgrade to 20,000 included units and no overage give a limit of 20,500.
 */
export function overageLimit(
  { usedUnits, includedUnits: givenUnits = 0 }: Budget,
  includedUnits: number,
  maxOverageUnits: number,
): number {
  const roomUnits =
    Math.max(0, includedUnits - givenUnits) + Math.max(0, maxOverageUnits - (usedUnits - givenUnits));
  // Unenforced events can exceed the limit, which must not grow with them.
  return Math.min(UNITS_MAX, roomUnits > 0 ? usedUnits + roomUnits : includedUnits + maxOverageUnits);
}
