import { unreachable } from "../../shared/assert.ts";
import { displayOf, formatAmount, formatFigure, type Unit } from "../../shared/unit-text.ts";
import { isAtMinimum, type LastReconciliation, type MeterSyncState } from "./standing.ts";

/*
 * Explains to a customer whether the provider's meter is correct. Only reading the total back from the provider
 * verifies it. That the provider accepted a total earlier does not show what the meter has now.
 */

export interface MeterVerification {
  readonly feature: string;
  /** How a screen shows the feature's amounts. The API writes whole units. */
  readonly unit?: Unit;
  /** The meter's current total in the ledger. */
  readonly ledgerUnits: number;
  /** Whether the provider has this meter. It does not if the account has no customer there. */
  readonly isAtProvider: boolean;
  readonly standing: MeterSyncState;
  readonly reading: ReconciledReading | null;
}

/** The result of the last reconciliation, with the total that the provider had before any repair. */
export interface ReconciledReading extends LastReconciliation {
  /** Null if the meter could not be read. */
  readonly foundUnits: number | null;
}

/** Whether the meter was lower only because usage had not been reported yet, which is normal. */
export function wasAwaitingReport({ foundUnits, ledgerUnits }: ReconciledReading): boolean {
  return foundUnits !== null && foundUnits < ledgerUnits;
}

/** Describes a meter's verification for the customer. `formatTime` formats an instant in the reader's time zone. */
export function describeMeterVerification(
  proof: MeterVerification,
  formatTime: (instantMs: number) => string,
): string {
  const { isAtProvider, standing, reading, feature, unit = feature, ledgerUnits } = proof;
  if (standing === "unmetered")
    return "No agreement was active, so this usage is not reported to the provider.";
  if (!isAtProvider) return "This usage is not sent to a billing provider, so there is no meter to verify.";
  if (reading === null) {
    return (
      "The provider's meter is not verified yet. It is checked every " +
      "night, and when you or an operator request a check."
    );
  }
  const found = foundText(reading, standing, formatTime(reading.atMs), unit);
  // A review's decision changed the ledger, and `found` already explains that.
  if (reading.status === "needs_review" && standing === "proven") return found;
  if (ledgerUnits === reading.ledgerUnits) return found;
  const then = SINCE_TEXTS[standing] ?? "the next check will verify it.";
  return `${found} The ledger total has since changed to ${formatAmount(ledgerUnits, unit)}; ${then}`;
}

/** What has become of usage since the last check. Retries cannot succeed after the meter has closed. */
const SINCE_TEXTS: Partial<Record<MeterSyncState, string>> = {
  failing: "reporting it failed. Retries continue, and an operator reviews it if the meter has closed.",
  needs_review: "an operator will review the difference.",
  accepted: "an operator accepted the difference.",
};

function foundText(reading: ReconciledReading, standing: MeterSyncState, time: string, unit: Unit): string {
  const count = (units: number | null): string =>
    units === null ? "nothing" : formatFigure(units, displayOf(unit));
  const { status, meterUnits, foundUnits, ledgerUnits, isSeenAgain } = reading;
  if (isAtMinimum(reading))
    return `Verified on ${time}: the ledger had 0, and the provider showed ${count(1)}, the lowest total that it accepts.`;
  const differed = `did not match on ${time}: provider ${count(foundUnits)}, ledger ${count(ledgerUnits)}`;
  const proven = `Verified on ${time}: the provider showed ${count(ledgerUnits)} and the ledger had ${count(ledgerUnits)}.`;
  switch (status) {
    case "proven":
      return proven;
    case "repaired_and_confirmed":
      if (isSeenAgain) return proven;
      return foundUnits !== null && wasAwaitingReport(reading)
        ? `On ${time} the meter showed ${count(foundUnits)}, with ` +
            `${count(ledgerUnits - foundUnits)} not yet reported. After the report it showed ` +
            `${count(meterUnits)}.`
        : `The meter ${differed}. After the repair it showed ${count(meterUnits)}.`;
    case "error": {
      const isChanged = meterUnits !== null && meterUnits !== foundUnits;
      const then = isChanged ? `. After ${count(ledgerUnits)} was sent, it showed ${count(meterUnits)}` : "";
      return `The meter ${differed}${then}. ${standing === "error" ? "A repair is in progress." : "An operator will review the difference."}`;
    }
    case "needs_review":
      if (standing === "proven") {
        return (
          `The meter ${differed}. An operator adjusted the ` +
          `ledger, so both now show ${count(meterUnits)}.`
        );
      }
      return standing === "accepted"
        ? `The meter ${differed}. An operator reviewed and accepted the difference.`
        : `The meter ${differed}. An operator will review the difference.`;
    case "unreadable":
      return `The meter could not be read on ${time}, so it is not verified. The check is retried automatically.`;
    case "waiting":
      return `The meter ${differed}. The provider can lag behind recent usage, so it will be checked again.`;
    case "kept_here":
      return "There is no meter at the provider to verify.";
    default:
      return unreachable(status);
  }
}
