import { formatMoney } from "../../../../lib/rules/billing/money.ts";
import { hasHigherFee } from "../../../../lib/rules/pricing/fees.ts";
import type { Fee } from "../../../../lib/rules/pricing/fields.ts";
import { SEATS_MAX } from "../../../../lib/rules/pricing/seats.ts";

/* Decides when the plan editor asks whether a higher fee was a mistake, and which kind of correction undoes it. */

export interface FeeTerms {
  readonly currency?: string;
  readonly fee?: Fee | null;
}

export interface FeeHistory {
  readonly current: FeeTerms;
  /** The terms from before the plan's latest edit. Null if the plan still has its first terms. */
  readonly beforeLatest: FeeTerms | null;
  readonly isLatestDeferred: boolean;
  /** The fees that open cycles may still owe, newest first. */
  readonly recent: readonly FeeTerms[];
}

export interface SuspectedFee {
  readonly terms: FeeTerms;
  readonly option: "correct" | "correctFee";
}

const isHigher = (one: FeeTerms, other: FeeTerms): boolean =>
  [1, SEATS_MAX].some((seats) => hasHigherFee({ terms: one, seats }, { terms: other, seats }));

/**
 * Returns the higher fee that customers would still owe after this edit, if a correction can undo it. `correct` is
 * chosen if the latest edit set that fee, because it leaves the fees from before the mistake alone.
 */
export function suspectedFeeOf(
  { current, beforeLatest, isLatestDeferred }: FeeHistory,
  edit: FeeTerms & { readonly effective?: "now" | "next_cycle"; readonly correct?: boolean },
): SuspectedFee | null {
  const isNow = edit.effective !== "next_cycle";
  if (edit.correct)
    return isNow && beforeLatest !== null && isHigher(beforeLatest, edit)
      ? { terms: beforeLatest, option: "correctFee" }
      : null;
  if (!isHigher(current, edit)) return null;
  if (beforeLatest === null || isHigher(current, beforeLatest))
    return isNow || isLatestDeferred ? { terms: current, option: "correct" } : null;
  return isNow ? { terms: current, option: "correctFee" } : null;
}

/** Returns a higher fee that an ordinary edit has already replaced, and that open cycles may still owe. */
export function earlierFeeOf({ current, recent, isLatestDeferred }: FeeHistory): SuspectedFee | null {
  const terms = isLatestDeferred ? undefined : recent.find((each) => isHigher(each, current));
  return terms === undefined ? null : { terms, option: "correctFee" };
}

/** Describes a fee, such as "$20.00 per seat per month". */
export function feeText({ fee, currency }: FeeTerms): string {
  if (!fee || !currency) return "no fee";
  return `${formatMoney(fee.amount, currency)}${fee.perSeat ? " per seat" : ""} per ${fee.per ?? "month"}`;
}
