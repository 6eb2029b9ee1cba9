import type { FunctionReturnType } from "convex/server";
import type { api } from "../../../convex/_generated/api";
import type { ReviewDecision as AnyDecision, ReviewKind } from "../../../lib/rules/reviews/kind.ts";
import { type ReviewKindName, REVIEW_KINDS } from "../../../lib/rules/reviews/kinds.ts";
import { formatNamedAmount, type Unit, withUnitsNote } from "../../../lib/shared/unit-text.ts";

export type ReviewView = FunctionReturnType<typeof api.dashboard.reviews.list>["reviews"][number];
/** A decision about usage in the ledger. */
export type ReviewDecision = Exclude<AnyDecision, "remove_overrides" | "correct">;

export function reviewKindLabels(kind: string): Pick<ReviewKind<never>, "name" | "evidence" | "decisions"> {
  return REVIEW_KINDS[kind as ReviewKindName] ?? { name: kind };
}

/** Says what happens when an operator accepts a review that offers no other choice. */
export function resolutionEffectOf(kind: string): string {
  return (
    REVIEW_KINDS[kind as ReviewKindName]?.effect ??
    "Resolving saves your note without changing the ledger or the provider."
  );
}

export const DECISION_LABELS: Record<AnyDecision, { name: string; done: string }> = {
  correct: { name: "Put on the next invoice", done: "Put on the next invoice" },
  carry_over: { name: "Carry over", done: "Carried over" },
  write_off: { name: "Write off", done: "Written off" },
  accept: { name: "Accept difference", done: "Accepted" },
  remove_overrides: { name: "Remove overrides", done: "Overrides removed" },
};

export const OVERRIDE_CHOICES = [
  {
    value: "remove_overrides",
    name: DECISION_LABELS.remove_overrides.name,
    consequence: "The plan's values replace these settings now. Other overrides stay.",
  },
  {
    value: "accept",
    name: "Keep overrides",
    consequence: "The customer keeps these settings in every cycle.",
  },
] as const;

export const LATE_USAGE_DECISIONS: readonly ReviewDecision[] = ["carry_over", "write_off", "accept"];

/**
 * Returns a warning if the review was already resolved by another operator or with another note, and otherwise null.
 * The backend reports success for an already resolved review, so that retries are safe. The page therefore has to
 * detect this case itself.
 */
export function alreadyResolvedText(
  review: { readonly decidedBy: string | null; readonly note: string | null },
  userId: string,
  note: string | null,
): string | null {
  if (review.decidedBy !== userId) return "Another operator has already resolved this review.";
  return review.note === note ? null : "You already resolved this review. Your original note was kept.";
}

/** Describes the effect of a decision on late usage. `billedUnits` is the total that was billed for the closed meter. */
export function describeLateUsageDecision(
  decision: ReviewDecision,
  ledgerUnits: number,
  billedUnits: number,
  carryOverObstacle: string | undefined,
  unit: Unit,
  acceptedUnits: number = 0,
): string {
  const units = (count: number): string => formatNamedAmount(count, unit);
  const lateUnits = ledgerUnits - billedUnits - acceptedUnits;
  const moved = units(Math.abs(lateUnits));
  const back = lateUnits < 0;
  if (lateUnits === 0 && decision !== "accept")
    return "Unavailable unless the units differ in price: the closed meter's total matches the ledger.";
  switch (decision) {
    case "carry_over":
      if (carryOverObstacle !== undefined)
        return `Unavailable. ${withUnitsNote(`${carryOverObstacle}.`, unit)}`;
      return back
        ? `Credits ${moved} of over-billed usage on the next invoice. Adds two ledger entries linked to this review.`
        : `Moves ${moved} to the current cycle and the next invoice. Adds two ledger entries linked to this review.`;
    case "write_off":
      return back
        ? `Unavailable: the customer was over-billed by ${moved}. Carry over or accept the difference.`
        : `Removes ${moved} from the closed cycle without billing. Adds one ledger entry linked to this review.`;
    case "accept":
      if (lateUnits === 0) return "Adds no entries. The closed meter matches the ledger.";
      return `Adds no entries. The ledger stays at ${units(ledgerUnits)} and the meter at ${units(billedUnits)}.`;
  }
}
