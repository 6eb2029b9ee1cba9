import type { ReactNode } from "react";
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { formatUnits } from "../../components/format.ts";
import { MeterBar } from "../../components/meter-bar.tsx";

export function HoldBar({ job }: { job: JobView }): ReactNode {
  return (
    <MeterBar
      isSmall
      label={`${formatUnits(job.usedUnits)} of ${formatUnits(job.heldUnits)} held tokens used`}
      whole={job.heldUnits + job.overCapUnits}
      parts={[
        { name: "used", units: job.usedUnits, look: "used" },
        { name: "held", units: job.status === "running" ? job.heldUnits - job.usedUnits : 0, look: "held" },
        { name: "over", units: job.overCapUnits, look: "over" },
      ]}
    />
  );
}
