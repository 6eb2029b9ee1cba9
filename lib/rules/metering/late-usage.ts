import { type Price, priceKey } from "../billing/prices.ts";
import type { LateUsage } from "./report.ts";
import { netLinesByPrice, type UnreportedLine } from "../ledger/unreported.ts";

/*
 * Applies an operator's decision about a meter that closed with a reported total other than the ledger's:
 *
 *   carry_over   the difference moves from the closed meter to the current one, and is billed at the same price
 *   write_off    unreported usage is removed from the closed meter and is not billed
 *   accept       the difference remains, and later reviews exclude it
 */

export type LateUsageDecision = "carry_over" | "write_off" | "accept";

export interface LateUsageReview {
  readonly closedAtMs: number;
  /** The totals that the operator saw. */
  readonly late: LateUsage;
  /** Null while the review is open. */
  readonly decision: LateUsageDecision | null;
}

export interface LateUsageRequest {
  readonly decision: LateUsageDecision;
  /** The total that the provider has: the last confirmed one, or one that was sent without a response. */
  readonly billedUnits: number;
}

/** The state that a decision depends on, read in its transaction. */
export interface LateUsageState {
  readonly nowMs: number;
  readonly ledgerUnits: number;
  /** The closed meter's units by line, minus `billedUnits` and any difference that was accepted earlier. */
  readonly unreported: readonly UnreportedLine[];
  /**
   * False if the usage was under no billing agreement. Such usage has no price of its own, so it can be carried over at
   * any price.
   */
  readonly hasAgreement: boolean;
  /** The meter and price of new usage. Null if there is no billing agreement now. */
  readonly current: { readonly ledgerUnits: number; readonly price: Price | null } | null;
}

type RefusalCode =
  | "decided_otherwise"
  | "reopened"
  | "numbers_changed"
  | "billed_unknown"
  | "not_late"
  | "no_agreement"
  | "price_differs"
  | "too_much_back";

export type LateUsageOutcome =
  /** `removed` is subtracted from the closed meter. For a carry-over, `lateUnits` are added to the current meter. */
  | { readonly kind: "decided"; readonly lateUnits: number; readonly removed: readonly UnreportedLine[] }
  /** The same decision was made before. */
  | { readonly kind: "already_decided" }
  | { readonly kind: "refused"; readonly code: RefusalCode; readonly message: string };

export function decideLateUsage(
  review: LateUsageReview,
  request: LateUsageRequest,
  state: LateUsageState,
): LateUsageOutcome {
  const { late } = review;
  if (review.decision !== null) {
    return review.decision === request.decision
      ? { kind: "already_decided" }
      : refused("decided_otherwise", `The review is already resolved: ${review.decision}`);
  }
  if (state.nowMs < review.closedAtMs)
    return refused("reopened", "The meter has reopened, and its total will be reported normally");
  if (state.ledgerUnits !== late.ledgerUnits) {
    const message = `The ledger total changed from ${late.ledgerUnits} to ${state.ledgerUnits}. Reload the review`;
    return refused("numbers_changed", message);
  }
  const possible = late.maybeSentUnits === null ? [late.sentUnits] : [late.sentUnits, late.maybeSentUnits];
  if (!possible.includes(request.billedUnits))
    return refused("billed_unknown", `The closed meter's billed total must be ${possible.join(" or ")}`);
  const lines = netLinesByPrice(state.unreported);
  if (request.decision === "accept") return { kind: "decided", lateUnits: sumOf(lines), removed: [] };
  if (request.decision === "carry_over") return decideCarryOver(state);
  return lines.length === 0 ? NOT_LATE : writeOff(lines);
}

const NOT_LATE = refused("not_late", "The closed meter has no missing usage. Accept the review instead");

/** Writes off the unreported units. Overbilled units are owed to the customer, so they remain for a separate review. */
function writeOff(lines: readonly UnreportedLine[]): LateUsageOutcome {
  const removed = lines.filter(({ units }) => units > 0);
  if (removed.length > 0) return { kind: "decided", lateUnits: sumOf(removed), removed };
  return refused(
    "too_much_back",
    `${-sumOf(lines)} units were overbilled. Carry them over or accept the review`,
  );
}

export function decideCarryOver({
  unreported,
  current,
  hasAgreement,
}: Pick<LateUsageState, "unreported" | "current" | "hasAgreement">): LateUsageOutcome {
  const removed = netLinesByPrice(unreported);
  if (removed.length === 0) return NOT_LATE;
  const lateUnits = sumOf(removed);
  if (current === null) {
    const message = "There is no active agreement to bill the usage under. Write it off or accept the review";
    return refused("no_agreement", message);
  }
  // A tiered or package price cannot be carried over, because the same units would cost a different amount in another
  // cycle.
  const isCounted = typeof current.price?.rule === "object";
  const other = removed.find(({ price }) => isCounted || priceKey(price) !== priceKey(current.price));
  if (hasAgreement && other !== undefined) {
    const prices = isCounted
      ? "the current price depends on the usage of its cycle"
      : `its price is ${priceKey(other.price)}, and the current price is ${priceKey(current.price)}`;
    const alternatives =
      lateUnits > 0
        ? "Write it off, or accept the review and invoice it yourself"
        : "Accept the review and refund the amount yourself";
    return refused("price_differs", `This usage cannot be carried over: ${prices}. ${alternatives}`);
  }
  if (lateUnits < 0 && current.ledgerUnits + lateUnits < 0) {
    const message = `The current meter has only ${current.ledgerUnits} units, so ${-lateUnits} cannot be credited`;
    return refused("too_much_back", message);
  }
  return { kind: "decided", lateUnits, removed };
}

/**
 * The key of the first entry that a decision adds to the closed meter. The keys of further entries have it as their
 * prefix.
 */
export function closingEntryKey(reviewId: string): string {
  return `late:${reviewId}:out`;
}

export function carryOverEntryKey(reviewId: string): string {
  return `late:${reviewId}:in`;
}

/**
 * Whether a review decision added this entry to adjust a closed meter. The entry belongs to that meter regardless of
 * its time, so it is not moved when billing agreements (subscriptions) change.
 */
export function adjustsClosedMeter(
  key: string,
  origin: { readonly kind: string; readonly reviewId?: string },
): boolean {
  return origin.reviewId !== undefined && key.startsWith(closingEntryKey(origin.reviewId));
}

function sumOf(lines: readonly UnreportedLine[]): number {
  return lines.reduce((sum, { units }) => sum + units, 0);
}

function refused(code: RefusalCode, message: string): LateUsageOutcome {
  return { kind: "refused", code, message };
}
