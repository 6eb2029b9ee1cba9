import type { Cycle } from "../billing/cycle.ts";
import type { Purchase } from "./timeline.ts";

/*
 * Each seat adds included units for the part of the cycle that its fee covers. Like the fee, these units do not
 * decrease within a cycle.
 */

export const SEATS_MAX = 100_000;
/** A rule that is linear in the seats holds for any number of them if it holds for these. */
export const SEAT_EXTREMES = [1, SEATS_MAX];
export const TRIAL_SEATS_DEFAULT = 10;

/**
 * Returns the seats that add included units. Seats are free during a trial, so only the plan's `trialSeats` count, or
 * those that were paid for before it.
 */
export function seatsWithUnits({ seats, terms, isTrial, isOlderTrial, paidSeats }: SeatBasis): number {
  if (!isTrial || isOlderTrial) return seats;
  return Math.min(seats, paidSeats ?? terms?.trialSeats ?? TRIAL_SEATS_DEFAULT);
}

export type SeatBasis = Pick<Purchase, "seats" | "terms" | "isTrial" | "isOlderTrial" | "paidSeats">;

/** The seats that the customer has paid for on one plan in a cycle. */
export interface PaidSeats {
  readonly count: number;
  /** The sum over those seats of the time from their addition to the end of the month. */
  readonly seatMs: number;
}

export function withSeats(
  paid: PaidSeats,
  seats: number,
  fromMs: number,
  month: Pick<Cycle, "endMs">,
): PaidSeats {
  const added = Math.max(0, seats - paid.count);
  return { count: paid.count + added, seatMs: paid.seatMs + added * Math.max(0, month.endMs - fromMs) };
}

export function chargesPerSeat({ terms }: Purchase): boolean {
  return terms?.fee?.perSeat === true && Number(terms.fee.amount) > 0;
}

/**
 * Returns what remains of a scheduled change after the seats change from `from` to `to`. Its seat count survives only
 * a step toward it, because the renewal would otherwise undo the newer change. A change of only the seats is then gone.
 * `changesPlan` is true if it also changes the plan or its add-ons.
 */
export function scheduledAfterSeatChange<Scheduled extends { readonly seats?: number }>(
  scheduled: Scheduled,
  {
    from = 1,
    to = 1,
    changesPlan,
  }: { readonly from?: number; readonly to?: number; readonly changesPlan: boolean },
): Scheduled | Omit<Scheduled, "seats"> | null {
  const { seats, ...withoutSeats } = scheduled;
  if (seats === undefined || (to >= Math.min(from, seats) && to <= Math.max(from, seats))) return scheduled;
  return changesPlan ? withoutSeats : null;
}
