import { type Infer, v } from "convex/values";
import type { Cycle } from "../billing/cycle.ts";
import { rounded, sum, times, toScaled } from "../billing/money.ts";

/** A plan's monthly fee. */
export const feeValidator = v.object({ amount: v.string(), perSeat: v.optional(v.boolean()) });
export type Fee = Infer<typeof feeValidator>;

export const feeLineValidator = v.object({
  plan: v.string(),
  /** Null unless the fee is per seat. */
  seats: v.union(v.number(), v.null()),
  fromMs: v.number(),
  untilMs: v.number(),
  currency: v.string(),
  /** What the line adds to the fee of a full month. */
  monthlyAmount: v.string(),
  amount: v.string(),
});
export type FeeLine = Infer<typeof feeLineValidator>;

/** A fee that applied from an instant of a cycle on. */
export interface FeeTerms {
  readonly fromMs: number;
  readonly plan: string;
  readonly seats: number;
  readonly fee: Fee;
  readonly currency: string;
}

/**
 * One line for the first fee and one for each rise, prorated to the end of the anchor's full period. A fee never falls
 * within a cycle, because an hour on a large plan would then buy its whole allowance.
 */
export function feeLines(history: readonly FeeTerms[], period: Omit<Cycle, "name">): FeeLine[] {
  const highest = new Map<string, string>();
  return history.flatMap(({ fromMs, plan, seats, fee, currency }) => {
    const owed = times(fee.amount, fee.perSeat ? seats : 1);
    const monthlyAmount = sum([owed, times(highest.get(currency) ?? "0", -1)]);
    if (toScaled(monthlyAmount) <= 0n) return [];
    highest.set(currency, owed);
    const untilMs = period.endMs;
    const amount = rounded(monthlyAmount, currency, untilMs - fromMs, untilMs - period.startMs);
    return { plan, seats: fee.perSeat ? seats : null, fromMs, untilMs, currency, monthlyAmount, amount };
  });
}
