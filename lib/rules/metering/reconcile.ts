import { assertUnits } from "../../shared/units.ts";
import { SECOND_MS } from "../../shared/durations.ts";
import type { Place } from "./report.ts";
import type { ReportState } from "./report-state.ts";
import type { Reading, SendOutcome } from "./report-outcome.ts";

/*
 * The reconciler's judgement of one meter. The ledger is the fact and the meter a copy of it: whatever the meter says,
 * nothing here ever proposes to change the ledger.
 */

export type Verdict =
  | "match"
  | "under_billed"
  | "over_billed"
  /** No provider has this meter, and our own copy of the total was another one than the ledger's. Nobody is billed by it. */
  | "copy_differed"
  | "closed_cycle_drift"
  | "unreadable";

export const CAUSES = {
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

export type Cause = keyof typeof CAUSES;

export interface MeterFacts {
  /** The sum of the rows: the counters after each was checked against its rows, read in one snapshot. */
  readonly ledgerUnits: number;
  /** The sum of the counters as they were found. */
  readonly counterUnits: number;
  /** What was sent, as `lapsed` leaves it. */
  readonly report: Pick<ReportState, "confirmed" | "lastTotalUnits" | "lastOutcome">;
  readonly provider: Reading;
  /** False: no provider has the meter, and our own copy of the total stands for one. */
  readonly isAtProvider: boolean;
  /** The cycle or the agreement has ended: nothing is written to the meter any more. */
  readonly isClosed: boolean;
}

export interface Decision {
  readonly verdict: Verdict;
  /** Null where nothing is wrong, or nothing could be read. */
  readonly cause: Cause | null;
  /** Meter less ledger; null when it could not be read. */
  readonly driftUnits: number | null;
  /** `write` sends the ledger's total, as an absolute value, through the reporter's sender. `review` tells a person. */
  readonly repair:
    | { readonly kind: "none" }
    | { readonly kind: "write"; readonly totalUnits: number }
    | { readonly kind: "review" };
}

/**
 * Compares ledger, last sent and provider. Throws `AssertionError` when the ledger's total is no amount of units that an
 * open meter could be written to; a closed one may have come below zero (`LateUsage`).
 */
export function decide(facts: MeterFacts): Decision {
  const { provider, isClosed } = facts;
  const ledgerUnits = isClosed ? facts.ledgerUnits : assertUnits("ledgerUnits", facts.ledgerUnits);
  if (provider.kind === "unreadable") {
    return { verdict: "unreadable", cause: null, driftUnits: null, repair: { kind: "none" } };
  }
  const driftUnits = provider.totalUnits - ledgerUnits;
  if (driftUnits === 0) return { verdict: "match", cause: null, driftUnits, repair: { kind: "none" } };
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

/** Why a meter that does not show the ledger's total shows what it shows. A meter never written to shows 0. */
function causeOf({ report, ledgerUnits, isClosed }: MeterFacts, providerUnits: number): Cause {
  const { confirmed, lastOutcome, lastTotalUnits } = report;
  const isUnsent = confirmed === null && lastOutcome !== "unknown" && providerUnits === 0 && ledgerUnits > 0;
  if (isUnsent && isClosed) return "closed_unsent";
  if (isUnsent && lastOutcome === "none") return "never_sent";
  const lastFailed = lastOutcome === "failed" || lastOutcome === "unknown";
  if (providerUnits === (confirmed?.totalUnits ?? 0)) return lastFailed ? "report_failed" : "ledger_changed";
  // The answer was lost and the write was not: the meter stands where our last report put it.
  if (lastOutcome === "unknown" && providerUnits === lastTotalUnits) return "ledger_changed";
  return "meter_moved";
}

/**
 * How a run ends for one meter. `error` makes the whole run end with an error. `kept_here` is said of a meter that no
 * provider has: our own copy of the total agrees, or was written anew, so nothing is proven or repaired by it.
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

/** What becomes of a decision without a write. `isAtProvider` says whether the provider has a meter that was read. */
export function statusOf(
  verdict: Exclude<Verdict, "under_billed" | "over_billed" | "copy_differed">,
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
 * What a repair has come to. Only the very total that was written, read back, counts as seen. The sender's lease is held
 * over both, so no report comes between. `foundUnits` is what the meter showed before, and `reading` is null after a
 * write that cannot have arrived.
 */
export function judgeRepair(
  totalUnits: number,
  foundUnits: number | null,
  outcome: SendOutcome,
  reading: Reading | null,
): RepairResult {
  const readBackUnits = reading?.kind === "read" ? reading.totalUnits : null;
  if (readBackUnits === totalUnits) return { kind: "seen", readBackUnits };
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
    case "failed":
      return `${totalUnits} was not written: ${outcome.error}`;
    case "unknown":
      return isAsBefore
        ? // It may still land: the provider may be at it when everybody has given up.
          `${totalUnits} was not received: ${outcome.error}`
        : `the write of ${totalUnits} was not confirmed: ${outcome.error}`;
  }
}

function readBackText(reading: Reading): string {
  return reading.kind === "read"
    ? `${reading.totalUnits} was read back`
    : `the meter could not be read back: ${reading.error}`;
}

/** Why a meter that differs is not written now. `untilMs` is the first instant at which it may be. */
export function waitText(
  { notBeforeMs, error, opensAtMs }: Pick<ReportState, "notBeforeMs" | "error"> & Pick<Place, "opensAtMs">,
  untilMs: number,
  nowMs: number,
): string {
  const seconds = Math.ceil((untilMs - nowMs) / SECOND_MS);
  if (untilMs === opensAtMs)
    return `not written: the provider may still be in the previous cycle, so the first report waits ${seconds} s`;
  if (untilMs !== notBeforeMs)
    return `not written: the meter closes in ${seconds} s, too soon for a write to complete`;
  const why = error === null ? "" : ` (${error})`;
  return `not written: the last attempt failed${why}, and the next can start in ${seconds} s`;
}

/** The numbers of one reconciliation of one meter, as they are kept. */
export interface Evidence {
  readonly ledgerUnits: number;
  readonly counterUnits: number;
  /** The last confirmed total before a repair; null if there was none. */
  readonly sentUnits: number | null;
  /** What the provider showed before a repair; null when it could not be read. */
  readonly providerUnits: number | null;
  readonly verdict: Verdict;
  readonly status: EvidenceStatus;
  /** Whether the provider has this meter; false where our own copy of the total stands for one. */
  readonly isAtProvider: boolean;
}

/**
 * Does a result say what the last kept row of its meter says already? Then no row is added. A confirmed repair leaves
 * the ledger's total in all four places, so finding just that in the next run is what was proven, not news; another
 * drift after it is.
 */
export function isRepeat(previous: Evidence | null, next: Evidence): boolean {
  if (previous === null) return false;
  const left = numbersLeftBy(previous);
  return (
    next.ledgerUnits === left.ledgerUnits &&
    next.counterUnits === left.ledgerUnits &&
    next.sentUnits === left.sentUnits &&
    next.providerUnits === left.providerUnits &&
    next.verdict === left.verdict &&
    next.status === left.status
  );
}

/**
 * Whether what was proven of a meter after it had closed still is, although it cannot be read any more: a provider lists its
 * newest records only, and those of a busy month are out of reach some weeks later.
 */
export function staysProven(previous: Evidence, next: Evidence): boolean {
  const { ledgerUnits, verdict } = numbersLeftBy(previous);
  return verdict === "match" && next.verdict === "unreadable" && next.ledgerUnits === ledgerUnits;
}

/** The counters are rebuilt whenever they differ, so they always leave equal to the ledger. */
function numbersLeftBy(evidence: Evidence): Omit<Evidence, "counterUnits" | "isAtProvider"> {
  const isCopyWritten = evidence.verdict === "copy_differed" && evidence.status === "kept_here";
  if (evidence.status !== "repaired_and_confirmed" && !isCopyWritten) return evidence;
  const { ledgerUnits, isAtProvider } = evidence;
  return {
    ledgerUnits,
    sentUnits: ledgerUnits,
    providerUnits: ledgerUnits,
    verdict: "match",
    status: statusOfMatch(isAtProvider),
  };
}
