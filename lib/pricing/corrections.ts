import { hasHigherFee } from "./fees.ts";
import type { Period, PlanEdit, Purchase } from "./timeline.ts";

/* `correctFee` restates what earlier periods of the cycle are billed as. It never raises a fee, and no usage is repriced. */

/** No period on the edited plan owes a higher fee than the edit leaves. */
export function correctPlanFee(
  periods: readonly Period[],
  { planKey, terms: { fee, currency } }: PlanEdit,
): Period[] {
  return periods.map((period) => {
    const { billed } = period;
    if (billed?.planKey !== planKey || billed.terms === null) return period;
    const corrected = { ...billed, terms: { ...billed.terms, fee, currency } };
    return hasHigherFee(billed, corrected) ? { ...period, billed: corrected } : period;
  });
}

/** The mistaken periods are billed as `intended`, unless they were cheaper. */
export function correctCustomerFee(periods: readonly Period[], intended: Purchase): Period[] {
  const first = firstMistaken(periods);
  return periods.map((period, index) => {
    const { billed } = period;
    if (index < first || billed === null) return period;
    const isCheaper = hasHigherFee(intended, billed) && !hasHigherFee(billed, intended);
    return {
      ...period,
      billed: isCheaper ? billed : intended,
      ...(index === first && { isCorrected: true }),
    };
  });
}

/** Whether the cycle owes a higher monthly fee than its last period has. */
export function owesHigherFee(periods: readonly Period[]): boolean {
  const last = periods.at(-1);
  return last !== undefined && periods.some(({ billed }) => hasHigherFee(billed, last));
}

/** The customer's last rise, or else the cycle's start. A corrected rise still counts, so a repeat reaches no earlier one. */
function firstMistaken(periods: readonly Period[]): number {
  let first = 0;
  let highest: Purchase | undefined;
  for (const [index, { billed, cause, isCorrected }] of periods.entries()) {
    if (billed === null) continue;
    const isRise = highest === undefined || hasHigherFee(billed, highest);
    if (isCorrected || (isRise && cause?.kind !== "edit")) first = index;
    if (isRise) highest = billed;
  }
  return first;
}
