"use client";

import { Inbox, SearchX } from "lucide-react";
import { api } from "../../../convex/_generated/api";
import { type JobView, totalUsedUnits } from "../../../lib/rules/gate/job-view.ts";
import { Amount } from "../../components/billing/amount.tsx";
import { useFigure } from "../../components/billing/use-features.ts";
import { filterBy, FilteredList } from "../../components/lists/filtered-list.tsx";
import { Panel } from "../../components/ui/panel.tsx";
import { EmptyState } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { LocalTimestamp } from "../../components/ui/time.tsx";
import { useFilter, useTextFilter } from "../../components/ui/use-filter.ts";
import { useList, useSearch } from "../../components/lists/use-list.ts";
import { endReason } from "./end-reason.ts";
import { JobLabel } from "../../components/jobs/job-label.tsx";
import { JOB_STATUSES, JOB_STATUS_TONES, JobStatus } from "../../components/jobs/job-status.tsx";
import { jobSearchTexts } from "./search-text.ts";
import { ArchiveNote } from "../../components/lists/archive-note.tsx";
import { RunNote } from "../../components/jobs/run-note.tsx";

const PAGE = 20;
/** The arguments of the list's first query, without filters. */
export const FIRST_JOB_PAGE_ARGS = { cursor: null, limit: PAGE };

const COLUMNS: readonly Column<JobView>[] = [
  {
    name: "Job",
    cell: (job) => (
      <span className="block max-w-60 truncate" title={job.key}>
        <JobLabel job={job} />
        <RunNote job={job} />
      </span>
    ),
  },
  { name: "Status", cell: (job) => <Status job={job} /> },
  {
    name: "Held",
    isNumber: true,
    cell: (job) => <Amount isBare units={job.heldUnits} feature={job.feature} />,
  },
  {
    name: "Used",
    isNumber: true,
    cell: (job) => (
      <>
        <Amount isBare units={totalUsedUnits(job)} feature={job.feature} />
        {job.overCapUnits > 0 && (
          <span className="text-warn" title="Exceeded the hold and was not billed">
            {" "}
            (+
            <Amount isBare units={job.overCapUnits} feature={job.feature} /> capped)
          </span>
        )}
      </>
    ),
  },
  {
    name: "Released",
    isNumber: true,
    cell: (job) => <Amount isBare units={job.returnedUnits} feature={job.feature} />,
  },
  { name: "Steps", isNumber: true, cell: (job) => job.step },
  { name: "Started", cell: (job) => <LocalTimestamp ms={job.startedAtMs} /> },
];

/** A live list of all jobs, newest first. */
export function JobTable() {
  const [status, setStatus] = useFilter("status", JOB_STATUS_TONES, "");
  const [keyStart, setKeyStart] = useTextFilter("key");
  const isSearch = keyStart !== "";
  const listed = useList(
    api.gate.listJobs,
    isSearch ? "skip" : { ...(status === "" ? {} : { status }), limit: PAGE },
  );
  const searched = useSearch(api.dashboard.jobs.search, isSearch ? { keyStart } : "skip");
  const list = isSearch ? searched : listed;
  // The search matches only keys, so the status filter is applied here.
  const found = list.page?.jobs.filter((job) => !isSearch || status === "" || job.status === status);
  const texts = jobSearchTexts(isSearch ? (searched.page ?? null) : null, status);
  return (
    <Panel id="jobs" title="All jobs">
      <ArchiveNote what="Jobs" beforeMs={list.page?.archivedBeforeMs} />
      <FilteredList
        search={{
          label: "Search by key",
          placeholder: "Key prefix…",
          value: keyStart,
          onSearch: setKeyStart,
        }}
        filters={[
          filterBy(
            "Status",
            [
              ["", "Any status"],
              ...JOB_STATUSES.map((one) => [one, one.charAt(0).toUpperCase() + one.slice(1)] as const),
            ],
            status,
            setStatus,
          ),
        ]}
        list={list}
        rows={found}
        what="jobs"
        loadingRows={5}
        noMatches={
          <EmptyState icon={SearchX} title={texts.title}>
            {texts.about}
          </EmptyState>
        }
        emptyState={
          <EmptyState icon={Inbox} title="No jobs yet">
            Start a job above or through the API.
          </EmptyState>
        }
      >
        {(jobs) => <Table label="Jobs" columns={COLUMNS} rows={jobs} keyOf={({ id }) => id} />}
      </FilteredList>
      {texts.more !== null && found !== undefined && found.length > 0 && (
        <p className="text-sm text-muted">{texts.more}</p>
      )}
    </Panel>
  );
}

/**
 * A job's status, with the reason if the job ended early. The reason is repeated here because the job's live card
 * disappears after a minute.
 */
function Status({ job }: { job: JobView }) {
  const reason = endReason(job, useFigure(job.feature));
  return (
    <>
      <JobStatus status={job.status} />
      {reason !== null && (
        <span className="block max-w-56 pt-1 text-xs text-pretty text-muted">{reason}</span>
      )}
    </>
  );
}
