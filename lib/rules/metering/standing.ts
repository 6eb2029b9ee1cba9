import type { EvidenceStatus } from "./reconcile.ts";
import { LATE_WRITE_WINDOW_MS } from "./report-state.ts";

/*
 * Derives a meter's current status, called its standing, from the last reconciliation and what has happened since.
 * Reading the provider's total verifies it for one instant only, so the result no longer counts once the ledger has
 * changed.
 *
 * A problem stays until the same kind of step succeeds: a failed read until a read, a failed repair until a read shows
 * the ledger's total, and a review until it is closed. An accepted write proves nothing about the provider's total.
 */

/** The result of the meter's last reconciliation, and when it was last seen. */
export interface LastReconciliation {
  /**
   * The provider's total at the end of the reconciliation, which after a repair is the read-back. Null if it could not
   * be read.
   */
  readonly meterUnits: number | null;
  readonly ledgerUnits: number;
  readonly status: EvidenceStatus;
  readonly atMs: number;
  /** Whether a later run had the same result. */
  readonly isSeenAgain: boolean;
}

export interface MeterSyncFacts {
  /** Whether the usage has a billing agreement, without which it is not reported. */
  readonly isMetered: boolean;
  /**
   * Whether the account has a customer at the provider. If not, the meter has only a local total, which is reported
   * nowhere.
   */
  readonly isAtProvider: boolean;
  readonly ledgerUnits: number;
  /** The last total that the provider confirmed. */
  readonly sent: { readonly totalUnits: number; readonly atMs: number } | null;
  /** Why the last report failed, or null if it succeeded. */
  readonly sendError: string | null;
  /**
   * When a write last ended without showing whether it was applied, or null if there is no such write. It is infinite
   * while a write is in flight.
   */
  readonly lostWriteAtMs: number | null;
  readonly reading: LastReconciliation | null;
  /** `open` if a review of the meter's total is open, or else `decided` if one was resolved. */
  readonly review: "open" | "decided" | null;
  /** Whether the meter closed with unreported usage, which was accepted or is too little to collect. */
  readonly isUnsentAccepted: boolean;
}

export const METER_SYNC_STATES = [
  /** The total that was read from the provider matches the current ledger total. */
  "proven",
  /** The meter differed and was rewritten, and the read-back shows the ledger's total. */
  "repaired",
  /** The provider confirmed the ledger's total, which has not been read back since. */
  "confirmed",
  /** The ledger has changed, and the next report is due. */
  "on_its_way",
  /** The last report failed and will be retried. */
  "failing",
  /** The last run could not read the meter. */
  "unreadable",
  /** The last run's repair failed, or the read-back did not show it. */
  "error",
  /** The meter has a difference that needs an operator's decision. */
  "needs_review",
  /** The meter closed with a difference that an operator has accepted. */
  "accepted",
  /** The meter has no usage to report. */
  "empty",
  /** The account has no customer at the provider, so the meter's total is only stored in Holdfast. */
  "kept_here",
  /** The usage has no billing agreement, so the provider has no meter for it. */
  "unmetered",
] as const;

export type MeterSyncState = (typeof METER_SYNC_STATES)[number];

/** Whether a meter in this sync state needs an operator's attention. */
export function needsAttention(standing: MeterSyncState): boolean {
  return ["failing", "unreadable", "error", "needs_review"].includes(standing);
}

/** Whether a verified meter shows the provider's minimum, because the provider rejects the ledger's total of 0. */
export function isAtMinimum({
  status,
  ledgerUnits,
  meterUnits,
}: Pick<LastReconciliation, "status" | "ledgerUnits" | "meterUnits">): boolean {
  const isVerified = status === "proven" || status === "repaired_and_confirmed";
  return isVerified && ledgerUnits === 0 && meterUnits === 1;
}

export function meterSyncStateOf(facts: MeterSyncFacts): MeterSyncState {
  if (!facts.isMetered) return "unmetered";
  const standing = standingOfTotal(facts);
  // A meter without a provider has only a total that Holdfast itself stores. That verifies nothing, so it is normally
  // shown as `kept_here`. A lasting difference from the ledger is still shown.
  const isShown = needsAttention(standing) || standing === "accepted" || standing === "empty";
  return facts.isAtProvider || isShown ? standing : "kept_here";
}

/**
 * The provider's total minus the ledger's, or null if it is not known. Usage that waits for its report is no difference,
 * so a meter without a problem has the difference of its last check.
 */
export function differenceUnitsOf(facts: MeterSyncFacts): number | null {
  const { reading } = facts;
  const standing = meterSyncStateOf(facts);
  const hasDiffered = reading?.status === "waiting" || reading?.status === "needs_review";
  if (needsAttention(standing) || standing === "accepted" || hasDiffered) {
    const meterUnits = currentMeterUnitsOf(facts);
    return meterUnits === null ? null : meterUnits - facts.ledgerUnits;
  }
  return reading?.meterUnits == null ? null : reading.meterUnits - reading.ledgerUnits;
}

/** The total that was last read from the provider, or null if a write may have changed it since. */
function currentMeterUnitsOf({ sent, lostWriteAtMs, reading }: MeterSyncFacts): number | null {
  if (reading === null) return sent === null && lostWriteAtMs === null ? 0 : null;
  const isWrittenSince = sent !== null && sent.atMs > reading.atMs;
  const mayArriveLate = lostWriteAtMs !== null && lostWriteAtMs + LATE_WRITE_WINDOW_MS > reading.atMs;
  return isWrittenSince || mayArriveLate ? null : reading.meterUnits;
}

function standingOfTotal(facts: MeterSyncFacts): MeterSyncState {
  const { ledgerUnits, sent, sendError, reading, review, isUnsentAccepted } = facts;
  if (review === "open") return "needs_review";
  if (reading?.status === "error" || reading?.status === "unreadable") return reading.status;
  const isConfirmed = (sent?.totalUnits ?? null) === ledgerUnits;
  const isFailing = sendError !== null && !isConfirmed && !isUnsentAccepted;
  if (reading?.status === "needs_review") {
    if (review !== "decided") return "needs_review";
    // A review's decision has made the ledger equal to the provider's total for the closed meter.
    if (reading.meterUnits === ledgerUnits) return "proven";
    // A Stripe meter can still be open after a decision, and then fail to report new usage.
    return isFailing ? "failing" : "accepted";
  }
  if (reading !== null) {
    const isShown = reading.meterUnits === ledgerUnits || isAtMinimum(reading);
    // After 5,000 more units are reported and then refunded, the ledger equals the reading again, but the meter does not.
    const isOverwritten = sent !== null && sent.atMs > reading.atMs && !isConfirmed;
    if (isShown && reading.ledgerUnits === ledgerUnits && !isOverwritten) {
      return reading.status === "repaired_and_confirmed" && !reading.isSeenAgain ? "repaired" : "proven";
    }
  }
  if (isConfirmed) return "confirmed";
  if (isFailing) return "failing";
  if (ledgerUnits === 0 && sent === null) return "empty";
  return isUnsentAccepted ? "accepted" : "on_its_way";
}
