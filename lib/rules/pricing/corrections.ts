import { HOUR_MS } from "../../shared/durations.ts";
import { hasHigherFee, isLoweredFee } from "./fees.ts";
import type { Change, Period, PlanEdit, Purchase } from "./timeline.ts";

/* `correctFee` restates what earlier periods of the cycle are billed as. It never raises a fee, and no usage is repriced. */

/** How long a mistyped correction can be replaced. Without a limit, a real rise that is sent with `correctFee` would be backdated. */
const REPLACEABLE_MS = HOUR_MS;

/** The corrections among a cycle's changes, without those that the next correction of the same plan or mistake replaced. */
export function correctionsIn(changes: readonly Change[]): Set<Change> {
  const corrections = new Set<Change>();
  /** By plan, or null for the customer, whose plain change begins another mistake. */
  const replaceable = new Map<string | null, Change>();
  for (const change of changes) {
    const subject = change.kind === "edit" ? change.planKey : null;
    const earlier = replaceable.get(subject);
    if (change.correctsFee) {
      if (earlier !== undefined && change.fromMs - earlier.fromMs <= REPLACEABLE_MS)
        corrections.delete(earlier);
      corrections.add(change);
      replaceable.set(subject, change);
    } else if (subject === null) replaceable.delete(subject);
  }
  return corrections;
}

/** Whether the period began with a customer's correction that was soon replaced by another plan or other seats. A repeat replaces nothing. */
export function isMistypedAt(periods: readonly Period[], index: number): boolean {
  const [first, ...later] = periods.slice(index).filter(({ cause }) => cause?.kind === "customer");
  if (!first?.cause?.correctsFee) return false;
  for (const { cause, fromMs, planKey, seats } of later) {
    if (!cause?.correctsFee || fromMs - first.fromMs > REPLACEABLE_MS) return false;
    if (planKey !== first.planKey || seats !== first.seats) return true;
  }
  return false;
}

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

/** The mistaken periods are billed as `intended`, unless they were cheaper or had no plan. */
export function correctCustomerFee(periods: readonly Period[], intended: Purchase): Period[] {
  const first = firstMistaken(periods, intended);
  return periods.map((period, index) => {
    const { billed } = period;
    if (index < first || billed === null) return period;
    const isCheaper =
      billed.planKey === null || (hasHigherFee(intended, billed) && !hasHigherFee(billed, intended));
    return {
      ...period,
      billed: isCheaper ? billed : intended,
      ...(index === first && { isCorrected: true }),
    };
  });
}

/** Whether `after` bills less than `before` for some time before the customer's latest change. */
export function lowersEarlierFee(before: readonly Period[], after: readonly Period[]): boolean {
  const latest = before.findLastIndex(({ cause }) => cause?.kind === "customer");
  return before.slice(0, Math.max(0, latest)).some(({ billed }, index) => {
    const restated = after[index]?.billed;
    return restated && hasHigherFee(billed, restated);
  });
}

/** Whether the cycle owes a fee that has been lowered since. */
export function owesHigherFee(periods: readonly Period[]): boolean {
  const last = periods.at(-1);
  return last !== undefined && periods.some(({ billed }) => isLoweredFee(billed, last));
}

/**
 * The customer's last rise to more than the intended fee, or else the cycle's start. A corrected rise still counts, so a repeat
 * reaches no earlier one.
 */
function firstMistaken(periods: readonly Period[], intended: Purchase): number {
  return periods.findLastIndex(({ billed, cause, isCorrected }, index) => {
    const previous = periods[index - 1]?.billed;
    if (!previous || isCorrected) return true;
    return cause?.kind === "customer" && hasHigherFee(billed, previous) && hasHigherFee(billed, intended);
  });
}
