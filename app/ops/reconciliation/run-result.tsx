import type { FunctionReturnType } from "convex/server";
import type { api } from "../../../convex/_generated/api";
import { displayOf, formatFigure, type Unit, withUnitsNote } from "../../../lib/shared/unit-text.ts";
import { cycleMonth } from "../../components/billing/cycle-text.ts";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { Notice } from "../../components/ui/notice.tsx";
import { agreementLabel, describeRunCounts, describeFailedMeters, failedRunAdvice } from "./labels.ts";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";
import type { PlanNameLookup } from "../../components/billing/plans.ts";

export type ReconciliationRun = Extract<FunctionReturnType<typeof api.ops.reconcile>, { kind: "ran" }>;
type Meter = ReconciliationRun["meters"][number];

const LISTED = 10;

const isSolved = ({ status, isAccepted }: Meter): boolean =>
  status === "repaired_and_confirmed" || isAccepted === true;

/**
 * A meter's sort order. Meters with a wrong total at the provider come first, because that total is about to be
 * invoiced.
 */
function rankOf(meter: Meter): number {
  if (isSolved(meter)) return 2;
  return meter.verdict === "under_billed" || meter.verdict === "over_billed" ? 0 : 1;
}

/** The result of a manual reconciliation: the counts, and each meter that was repaired or needs attention. */
export function RunResult({ ran: { status, counts, meters } }: { ran: ReconciliationRun }) {
  const planName = useKindePlanName();
  const unitOf = useFeatureUnit();
  const { checked, found } = describeRunCounts(counts);
  const notable = meters
    .filter(({ status }) => status !== "proven" && status !== "kept_here")
    .toSorted((a, b) => rankOf(a) - rankOf(b));
  const needsReview = !notable.every(isSolved);
  const title = {
    good: needsReview ? "Some meters need attention" : "Reconciliation complete",
    failed: `Reconciliation failed: ${describeFailedMeters(counts) ?? "some meters do not match"}`,
    running: "Reconciliation is continuing in the background",
  }[status];
  const tone = status === "failed" ? "bad" : needsReview ? "warn" : status === "running" ? "info" : "good";
  const next = status === "failed" ? failedRunAdvice(counts) : undefined;
  return (
    <Notice isAnnounced tone={tone} title={title} next={next}>
      <p>
        {checked}: {found}.
      </p>
      {notable.length > 0 && (
        <ul className="mt-2 flex list-disc flex-col gap-1 pl-4">
          {notable.slice(0, LISTED).map((meter) => (
            <li key={meter.meterId}>{describeMeter(meter, meters, planName, unitOf(meter.feature))}</li>
          ))}
        </ul>
      )}
      {notable.length > LISTED && <p>{notable.length - LISTED} more in the list below.</p>}
    </Notice>
  );
}

function describeMeter(meter: Meter, all: readonly Meter[], planName: PlanNameLookup, unit: Unit): string {
  const figure = (units: number): string => formatFigure(units, displayOf(unit));
  const { accountName, feature, isAtProvider, cycle, meterUnits, ledgerUnits, readBackUnits, status, error } =
    meter;
  const mark = agreementLabel(
    meter,
    all.filter((other) => other.accountName === accountName),
    planName,
  );
  const name = `${accountName}, ${feature}, ${cycleMonth(cycle)}${mark === null ? "" : ` (${mark})`}`;
  const showed = meterUnits === null ? "could not be read" : `showed ${figure(meterUnits)}`;
  const what = `${name}: ${isAtProvider ? "the meter" : "the local total"} ${showed} (ledger: ${figure(ledgerUnits)})`;
  if (status === "repaired_and_confirmed") {
    const written = figure(readBackUnits ?? ledgerUnits);
    return `${what}. Wrote ${written} and read back ${written}.`;
  }
  if (meter.isAccepted) return `${what}. Accepted.`;
  const cause =
    meter.verdict === "closed_cycle_drift" ? "The meter is closed and needs a decision." : meter.cause;
  return `${what}. ${withUnitsNote(error ?? cause ?? "", unit)}${status === "needs_review" ? " See Reviews." : ""}`;
}
