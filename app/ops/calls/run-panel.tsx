import type { ReactNode } from "react";
import { formatTotal } from "../../../lib/rules/billing/money.ts";
import { type JobView, totalUsedUnits } from "../../../lib/rules/gate/job-view.ts";
import { formatAmount } from "../../../lib/shared/unit-text.ts";
import { HoldBar } from "../../components/jobs/hold-bar.tsx";
import { JobStatus } from "../../components/jobs/job-status.tsx";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { DescriptionRow } from "../../components/ui/fact.tsx";
import { formatInstantSeconds, formatUnits } from "../../components/ui/format.ts";
import { Panel } from "../../components/ui/panel.tsx";

/** The totals of the run whose calls the log shows. */
export function RunPanel({ run }: { run: JobView }): ReactNode {
  const unit = useFeatureUnit()(run.feature);
  const { count = 0, runningCount = 0, overCapUnits = 0, lateUnits = 0, cost } = run.children ?? {};
  const unbilledUnits = run.overCapUnits + run.lateUnits + overCapUnits + lateUnits;
  return (
    <Panel id="run" title="Run" about="Refunds do not change these totals." docs="agents">
      <HoldBar job={run} />
      <dl className="grid gap-x-10 gap-y-2 text-sm sm:grid-cols-2">
        <DescriptionRow name="Status">
          <JobStatus status={run.status} />
        </DescriptionRow>
        <DescriptionRow name="Started">{formatInstantSeconds(run.startedAtMs)}</DescriptionRow>
        <DescriptionRow name="Budget">{formatAmount(run.heldUnits, unit)}</DescriptionRow>
        <DescriptionRow name="Spent">{formatAmount(totalUsedUnits(run), unit)}</DescriptionRow>
        <DescriptionRow name="Calls">
          {formatUnits(count)}
          {runningCount > 0 && ` (${formatUnits(runningCount)} running)`}
        </DescriptionRow>
        <DescriptionRow name="Cost">
          {cost === undefined ? "Not known" : formatTotal(cost, "USD")}
        </DescriptionRow>
        {run.holds === "typical" && <DescriptionRow name="Holds">Typical</DescriptionRow>}
        {(run.holds === "typical" || unbilledUnits > 0) && (
          <DescriptionRow name="Used but not billed">{formatAmount(unbilledUnits, unit)}</DescriptionRow>
        )}
      </dl>
    </Panel>
  );
}
