"use client";

import { type JobView, totalUsedUnits } from "../../../lib/rules/gate/job-view.ts";
import { formatRunningCount, RUNNING_JOBS_LISTED_MAX } from "../../../lib/rules/gate/running.ts";
import { Amount } from "../billing/amount.tsx";
import { Panel } from "../ui/panel.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Countdown } from "../ui/time.tsx";
import { HoldBar } from "./hold-bar.tsx";
import { JobLabel } from "./job-label.tsx";
import { RunNote } from "./run-note.tsx";

const COLUMNS: readonly Column<JobView>[] = [
  {
    name: "Job",
    cell: (job) => (
      <span className="block max-w-56 truncate sm:max-w-72" title={job.key}>
        <JobLabel job={job} />
        <RunNote job={job} />
      </span>
    ),
  },
  {
    name: "Held",
    isNumber: true,
    cell: (job) => <Amount isBare units={job.heldUnits} feature={job.feature} />,
  },
  {
    name: "Used",
    cell: (job) => (
      <span className="flex items-center gap-2">
        <span className="w-20 sm:w-28">
          <HoldBar job={job} />
        </span>
        <span className="tabular-nums">
          <Amount isBare units={totalUsedUnits(job)} feature={job.feature} />
        </span>
      </span>
    ),
  },
  {
    name: "Lease expires in",
    isNumber: true,
    cell: (job) => <Countdown untilMs={job.leaseExpiresAtMs} over="Expired" />,
  },
];

/** Lists the running jobs that hold units. */
export function HoldList({ running, actions }: { running: readonly JobView[]; actions?: Column<JobView> }) {
  const isCut = running.length >= RUNNING_JOBS_LISTED_MAX;
  return (
    <Panel
      id="holds"
      title={running.length === 1 ? "1 hold" : `${formatRunningCount(running.length)} holds`}
      about={`Holds are released when a job ends or its lease expires.${isCut ? ` Showing the ${RUNNING_JOBS_LISTED_MAX} that expire first.` : ""}`}
    >
      <Table
        label="Holds"
        columns={actions ? [...COLUMNS, actions] : COLUMNS}
        rows={running}
        keyOf={(job) => job.id}
      />
    </Panel>
  );
}
