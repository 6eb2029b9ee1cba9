/* Stripe's status `trialing` has several meanings. Only this file looks at it. */

/**
 * - `trial`: A trial that Holdfast sold. It is one allowance, and only the plan's `trialSeats` count.
 * - `free_time`: Any other time without charges, such as a renewal that was put off, or a customer that was migrated
 *   with `trial_end`. The seller has chosen it, so it keeps its seats, and each whole month is a cycle.
 * - `billed`: Stripe charges for it.
 */
export const PHASES = ["trial", "free_time", "billed"] as const;
export type Phase = (typeof PHASES)[number];

/** Whether Stripe charges no fee or usage now, in a trial or in free time. */
export const chargesNothing = ({ status }: { readonly status: string }): boolean => status === "trialing";

/** A read stores `paidSeats` for free time, and for nothing else. */
export function phaseOf(subscription?: { readonly status: string; readonly paidSeats?: number }): Phase {
  if (subscription === undefined || !chargesNothing(subscription)) return "billed";
  return subscription.paidSeats === undefined ? "trial" : "free_time";
}
