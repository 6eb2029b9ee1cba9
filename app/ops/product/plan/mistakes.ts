import { formatMoney } from "../../../../lib/rules/billing/money.ts";
import { differences } from "../../../../lib/rules/pricing/edit.ts";
import { hasHigherFee, isYearly } from "../../../../lib/rules/pricing/fees.ts";
import { type Fee, FIELD_NAMES, type FieldValues, mapFields } from "../../../../lib/rules/pricing/fields.ts";
import { SEATS_MAX } from "../../../../lib/rules/pricing/seats.ts";
import type { PlanChange } from "./read-draft.ts";

/* Decides when the plan editor asks whether a higher fee was a mistake, and which kind of correction undoes it. */

export interface FeeTerms {
  readonly currency?: string;
  readonly fee?: Fee | null;
}

export interface FeeHistory {
  readonly current: Partial<PlanChange>;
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

/** Whether `one` is a higher fee. A fee in another currency or interval replaces it, so that nobody still owes it. */
function isHigher(one: FeeTerms, other: FeeTerms): boolean {
  if (other.fee && (one.currency !== other.currency || isYearly(one) !== isYearly(other))) return false;
  return [1, SEATS_MAX].some((seats) => hasHigherFee({ terms: one, seats }, { terms: other, seats }));
}

function changesOnlyFee(current: Partial<PlanChange>, edit: Partial<PlanChange>): boolean {
  const termsOf = (plan: Partial<PlanChange>): FieldValues =>
    mapFields(FIELD_NAMES, (name) => plan[name] ?? undefined) as FieldValues;
  return differences(termsOf(current), termsOf(edit)).every(
    ({ field }) => field === "fee" || field === "currency",
  );
}

/**
 * Returns the higher fee that customers would still owe after this edit, if a correction can undo it. `correct` is
 * chosen if the latest edit set that fee, because it leaves the fees from before the mistake alone.
 *
 * The operator's answer is only about the fee, so it must not decide whether the edit's other changes are backdated.
 * `correct` backdates them, and `correctFee` does not.
 */
export function suspectedFeeOf(
  { current, beforeLatest, isLatestDeferred }: FeeHistory,
  edit: Partial<PlanChange>,
): SuspectedFee | null {
  const [isNow, isOnlyFee] = [edit.effective !== "next_cycle", changesOnlyFee(current, edit)];
  if (edit.correct)
    return isNow && isOnlyFee && beforeLatest !== null && isHigher(beforeLatest, edit)
      ? { terms: beforeLatest, option: "correctFee" }
      : null;
  if (!isHigher(current, edit)) return null;
  const isFromLatest = beforeLatest === null || isHigher(current, beforeLatest);
  if (isFromLatest && (isNow ? isOnlyFee : isLatestDeferred)) return { terms: current, option: "correct" };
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
