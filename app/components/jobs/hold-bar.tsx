import type { ReactNode } from "react";
import { type JobView, totalUsedUnits } from "../../../lib/rules/gate/job-view.ts";
import { displayOf, formatFigure, nameOfUnit } from "../../../lib/shared/unit-text.ts";
import { useFeatureUnit } from "../billing/use-features.ts";
import { MeterBar } from "../ui/meter-bar.tsx";

export function HoldBar({ job }: { job: JobView }): ReactNode {
  const unit = useFeatureUnit()(job.feature);
  return (
    <MeterBar
      isSmall
      label={`${formatFigure(totalUsedUnits(job), displayOf(unit))} of ${formatFigure(job.heldUnits, displayOf(unit))} held ${nameOfUnit(unit)} used`}
      whole={job.heldUnits + job.overCapUnits}
      parts={[
        { name: "used", units: totalUsedUnits(job), look: "used" },
        {
          name: "held",
          units: job.status === "running" ? job.heldUnits - totalUsedUnits(job) : 0,
          look: "held",
        },
        { name: "over", units: job.overCapUnits, look: "over" },
      ]}
    />
  );
}
