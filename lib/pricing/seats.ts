import { type Infer, v } from "convex/values";
import { UNITS_MAX } from "../shared/units.ts";
import type { Cycle } from "../billing/cycle.ts";

/*
 * Seats give included units for the part of the cycle that their fee covers. Like the fee, that does not fall when seats
 * are removed. On another plan, only the seats that the customer still has count.
 */

export const SEATS_MAX = 100_000;

/** Stored when seats change within a cycle. */
export const seatUseValidator = v.object({
  cycle: v.string(),
  planKey: v.union(v.string(), v.null()),
  mostSeats: v.number(),
  /** The sum over those seats of the time from their addition to the end of the period. */
  seatMs: v.number(),
});
export type SeatUse = Infer<typeof seatUseValidator>;

export interface SeatTerms {
  readonly seats?: number;
  readonly seatUse?: SeatUse;
}

/** A cycle's name, with the start and end of its anchor's full period. */
type Period = Cycle;

function useOf({ seats = 1, seatUse }: SeatTerms, planKey: string | null, period: Period): SeatUse {
  const whole = {
    cycle: period.name,
    planKey,
    mostSeats: seats,
    seatMs: seats * (period.endMs - period.startMs),
  };
  if (seatUse?.cycle !== period.name) return whole;
  return seatUse.planKey === planKey ? seatUse : { ...whole, seatMs: Math.min(whole.seatMs, seatUse.seatMs) };
}

/** `before` has the plan that the customer had until this change. */
export function seatUseAfter(
  before: SeatTerms & { readonly planKey: string | null },
  { seats, planKey }: { readonly seats: number; readonly planKey: string | null },
  period: Period,
  nowMs: number,
): SeatUse {
  const seatUse = useOf(before, before.planKey, period);
  const kept = useOf({ seats: Math.min(seats, before.seats ?? 1), seatUse }, planKey, period);
  const addedSeats = Math.max(0, seats - kept.mostSeats);
  return {
    ...kept,
    mostSeats: kept.mostSeats + addedSeats,
    seatMs: kept.seatMs + addedSeats * (period.endMs - nowMs),
  };
}

/** Rounded up. */
export function includedBySeats(
  unitsPerSeat: number,
  own: SeatTerms,
  planKey: string | null,
  period: Period,
): number {
  const periodMs = BigInt(period.endMs - period.startMs);
  const units =
    (BigInt(unitsPerSeat) * BigInt(useOf(own, planKey, period).seatMs) + periodMs - 1n) / periodMs;
  return Math.min(UNITS_MAX, Number(units));
}
