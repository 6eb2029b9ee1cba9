import { assertUnits } from "../../shared/units.ts";
import { SECOND_MS } from "../../shared/durations.ts";
import type { ReportDestination } from "./report.ts";
import type { ReportState } from "./report-state.ts";
import { type MeterReading, type SendOutcome, showsTotal } from "./report-outcome.ts";

/*
 * The reconciler's rules for one meter. The ledger is the source of truth and the meter is a copy, so nothing here ever
 * changes the ledger.
 */

export type ReconciliationVerdict =
  | "match"
  | "under_billed"
  | "over_billed"
  /**
   * The meter is reported to no provider, and the total that Holdfast stores for it differed from the ledger. No
   * invoice depends on that total.
   */
  | "copy_differed"
  | "closed_cycle_drift"
  | "unreadable";

export const MISMATCH_CAUSES = {
  ledger_changed: "The ledger changed after the last report. A late click or a correction arrived.",
  report_failed: "The last report failed.",
  never_sent: "This meter's usage had not been reported yet.",
  closed_unsent:
    "No total was received before the meter's cycle or agreement ended, " +
    "and the provider does not accept late reports.",
  meter_moved:
    "The meter changed without a report from this app. A report was " +
    "counted twice, or another client wrote to the meter.",
} as const;

/** Explains a meter that is correct although it shows 1 for a ledger total of 0. */
export const ZERO_REJECTED_CAUSE =
  "The provider rejects a total of 0, so the meter was set to 1. That unit is invoiced unless more usage follows.";

export type MismatchCause = keyof typeof MISMATCH_CAUSES;

export interface MeterFacts {
  /** The sum of the meter's entries: its counters in one snapshot, after each was checked against its entries. */
  readonly ledgerUnits: number;
  /** The sum of the counters before any were rebuilt. */
  readonly counterUnits: number;
  /** The report state, after `withLeaseExpiry` has been applied. */
  readonly report: Pick<ReportState, "confirmed" | "lastTotalUnits" | "lastOutcome">;
  readonly provider: MeterReading;
  /** False if the meter is reported to no provider. `provider` then holds the total that Holdfast stores instead. */
  readonly isAtProvider: boolean;
  /** Whether the cycle or the billing agreement has ended, after which the meter is not written. */
  readonly isClosed: boolean;
}

export interface ReconciliationDecision {
  readonly verdict: ReconciliationVerdict;
  /** Null if the totals match, or the meter could not be read. */
  readonly cause: MismatchCause | null;
  /** The provider's total minus the ledger's. Null if the meter could not be read. */
  readonly driftUnits: number | null;
  /**
   * `write` sends the ledger's total as an absolute value, as the reporter does. `review` opens a review for an
   * operator.
   */
  readonly repair:
    | { readonly kind: "none" }
    | { readonly kind: "write"; readonly totalUnits: number }
    | { readonly kind: "review" };
}

/**
 * Compares the ledger's total, the last total sent and the provider's total. Throws `AssertionError` if an open meter's
 * ledger total is not a valid amount. A closed meter's can be negative (see `LateUsage`).
 */
export function decideReconciliation(facts: MeterFacts): ReconciliationDecision {
  const { provider, isClosed } = facts;
  const ledgerUnits = isClosed ? facts.ledgerUnits : assertUnits("ledgerUnits", facts.ledgerUnits);
  if (provider.kind === "unreadable") {
    return { verdict: "unreadable", cause: null, driftUnits: null, repair: { kind: "none" } };
  }
  const driftUnits = provider.totalUnits - ledgerUnits;
  if (driftUnits === 0) return { verdict: "match", cause: null, driftUnits, repair: { kind: "none" } };
  // A total of 1 that was reported as such, and refunded afterwards, is a real difference.
  if (ledgerUnits === 0 && showsTotal(provider, 0) && facts.report.lastTotalUnits === 0)
    return { verdict: "match", cause: null, driftUnits, repair: { kind: "none" } };
  const cause = causeOf(facts, provider.totalUnits);
  if (isClosed) return { verdict: "closed_cycle_drift", cause, driftUnits, repair: { kind: "review" } };
  const differs = driftUnits < 0 ? "under_billed" : "over_billed";
  return {
    verdict: facts.isAtProvider ? differs : "copy_differed",
    cause,
    driftUnits,
    repair: { kind: "write", totalUnits: ledgerUnits },
  };
}

/** Explains why the provider's total differs from the ledger's. A meter that was never written shows 0. */
function causeOf({ report, ledgerUnits, isClosed }: MeterFacts, providerUnits: number): MismatchCause {
  const { confirmed, lastOutcome, lastTotalUnits } = report;
  const isUnsent = confirmed === null && lastOutcome !== "unknown" && providerUnits === 0 && ledgerUnits > 0;
  if (isUnsent && isClosed) return "closed_unsent";
  if (isUnsent && lastOutcome === "none") return "never_sent";
  const lastFailed = lastOutcome === "failed" || lastOutcome === "unknown";
  if (providerUnits === (confirmed?.totalUnits ?? 0)) return lastFailed ? "report_failed" : "ledger_changed";
  // The last write arrived and only its response was lost, so the meter shows the last total that was sent.
  if (lastOutcome === "unknown" && providerUnits === lastTotalUnits) return "ledger_changed";
  return "meter_moved";
}

/**
 * The result of reconciling one meter. `error` fails the whole run. `kept_here` is for a meter that is reported to no
 * provider: the total that Holdfast stores for it matched or was rewritten, which verifies nothing.
 */
export type EvidenceStatus =
  | "proven"
  | "kept_here"
  | "repaired_and_confirmed"
  /** A Stripe meter differs for a reason that time may resolve. */
  | "waiting"
  | "error"
  | "needs_review"
  | "unreadable";

/**
 * Returns the status for a verdict that needs no write. `isAtProvider` is false if the meter has no provider, and only
 * the total that Holdfast stores for it was read.
 */
export function evidenceStatusOf(
  verdict: Exclude<ReconciliationVerdict, "under_billed" | "over_billed" | "copy_differed">,
  isAtProvider: boolean,
): EvidenceStatus {
  if (verdict === "match") return statusOfMatch(isAtProvider);
  return verdict === "unreadable" ? "unreadable" : "needs_review";
}

const statusOfMatch = (isAtProvider: boolean): EvidenceStatus => (isAtProvider ? "proven" : "kept_here");

export type RepairResult =
  | { readonly kind: "seen"; readonly readBackUnits: number }
  | { readonly kind: "not_seen"; readonly readBackUnits: number | null; readonly error: string };

export function statusOfRepair({ kind }: RepairResult, isAtProvider: boolean): EvidenceStatus {
  if (kind === "not_seen") return "error";
  return isAtProvider ? "repaired_and_confirmed" : "kept_here";
}

/**
 * Evaluates a repair. It is confirmed only if the read-back shows the total that was written. One lease covers
 * the write and the read-back, so no report runs between them. `foundUnits` is the meter's total before the repair.
 * `reading` is null if the write cannot have arrived.
 */
export function evaluateRepair(
  totalUnits: number,
  foundUnits: number | null,
  outcome: SendOutcome,
  reading: MeterReading | null,
): RepairResult {
  const readBackUnits = reading?.kind === "read" ? reading.totalUnits : null;
  if (readBackUnits !== null && showsTotal(reading, totalUnits)) return { kind: "seen", readBackUnits };
  const isAsBefore = readBackUnits !== null && readBackUnits === foundUnits;
  const written = writeText(totalUnits, outcome, isAsBefore);
  if (reading === null) return { kind: "not_seen", readBackUnits, error: written };
  const joint = outcome.kind === "confirmed" ? " and " : "; ";
  return { kind: "not_seen", readBackUnits, error: `${written}${joint}${readBackText(reading)}` };
}

function writeText(totalUnits: number, outcome: SendOutcome, isAsBefore: boolean): string {
  switch (outcome.kind) {
    case "confirmed":
      return `${totalUnits} was written`;
    case "not_started":
      return `${totalUnits} was not written: the deadline had passed`;
    case "deferred":
      return `${totalUnits} was not written: it belongs in another billing period of the provider`;
    case "failed":
      return `${totalUnits} was not written: ${outcome.error}`;
    case "unknown":
      return isAsBefore
        ? // The provider may still apply the write after the request has timed out.
          `${totalUnits} was not received: ${outcome.error}`
        : `the write of ${totalUnits} was not confirmed: ${outcome.error}`;
  }
}

function readBackText(reading: MeterReading): string {
  return reading.kind === "read"
    ? `${reading.totalUnits} was read back`
    : `the meter could not be read back: ${reading.error}`;
}

/**
 * Explains why a meter that differs from the ledger cannot be written yet. `untilMs` is the first instant at which a
 * write is allowed. The text is stored, so it gives a time of day instead of a countdown.
 */
export function describeRepairWait(
  {
    notBeforeMs,
    error,
    opensAtMs,
  }: Pick<ReportState, "notBeforeMs" | "error"> & Pick<ReportDestination, "opensAtMs">,
  untilMs: number,
): string {
  const time = `${new Date(Math.ceil(untilMs / SECOND_MS) * SECOND_MS).toISOString().slice(11, 19)} UTC`;
  if (untilMs === opensAtMs)
    return `not written: the provider may still be in the previous cycle, so the first report waits until ${time}`;
  if (untilMs !== notBeforeMs)
    return `not written: the meter closes at ${time}, too soon for a write to complete`;
  const why = error === null ? "" : ` (${error})`;
  return `not written: the last attempt failed${why}, and the next can start at ${time}`;
}

/** The stored result of reconciling one meter. */
export interface Evidence {
  readonly ledgerUnits: number;
  readonly counterUnits: number;
  /** The last confirmed total before a repair; null if there was none. */
  readonly sentUnits: number | null;
  /** The provider's total before a repair, or null if it could not be read. */
  readonly providerUnits: number | null;
  /** The provider's total after a repair, which is 1 for a ledger of 0 if the provider rejects 0. */
  readonly readBackUnits?: number | null;
  readonly verdict: ReconciliationVerdict;
  readonly status: EvidenceStatus;
  /** False if the meter is reported to no provider, and the total that Holdfast stores for it was read instead. */
  readonly isAtProvider: boolean;
}

/**
 * Whether a result repeats the meter's last stored evidence, so that no row needs to be added. A confirmed repair
 * leaves the totals that it wrote and read back, so a match in the next run is a repeat, but a new drift is not.
 */
export function isRepeatedEvidence(previous: Evidence | null, next: Evidence): boolean {
  if (previous === null) return false;
  const left = numbersLeftBy(previous);
  return (
    next.ledgerUnits === left.ledgerUnits &&
    next.counterUnits === left.ledgerUnits &&
    next.sentUnits === left.sentUnits &&
    next.providerUnits === left.providerUnits &&
    // A repair that failed can still have changed the meter.
    (next.readBackUnits ?? next.providerUnits) === (left.readBackUnits ?? left.providerUnits) &&
    next.verdict === left.verdict &&
    next.status === left.status
  );
}

/**
 * Whether a closed meter that matched earlier stays verified although it can no longer be read. A provider lists only
 * its newest records, so a busy month's records are unavailable a few weeks later.
 */
export function staysVerified(previous: Evidence, next: Evidence): boolean {
  const { ledgerUnits, verdict } = numbersLeftBy(previous);
  return verdict === "match" && next.verdict === "unreadable" && next.ledgerUnits === ledgerUnits;
}

/**
 * Returns the totals after the reconciliation, including its repair. Counters that differ are always rebuilt, so they
 * end equal to the ledger.
 */
function numbersLeftBy(evidence: Evidence): Omit<Evidence, "counterUnits" | "isAtProvider"> {
  const isLocalTotalWritten = evidence.verdict === "copy_differed" && evidence.status === "kept_here";
  if (evidence.status !== "repaired_and_confirmed" && !isLocalTotalWritten) return evidence;
  const { ledgerUnits, isAtProvider } = evidence;
  return {
    ledgerUnits,
    sentUnits: ledgerUnits,
    providerUnits: evidence.readBackUnits ?? ledgerUnits,
    verdict: "match",
    status: statusOfMatch(isAtProvider),
  };
}
