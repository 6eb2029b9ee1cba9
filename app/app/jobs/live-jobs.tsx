"use client";

import { useQuery } from "convex/react";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { RUNNING_JOBS_LISTED_MAX } from "../../../lib/rules/gate/running.ts";
import { Panel } from "../../components/ui/panel.tsx";
import { useNow } from "../../components/ui/use-now.ts";
import { LiveJob } from "./live-job.tsx";
import { useUsage } from "../../components/usage/use-usage.ts";

/** How long a job's card stays after the job ends, so that the user can read the outcome. */
const ENDED_SHOWN_MS = 60_000;
const CARDS_MAX = 10;
export const NEWEST_JOBS_ARGS = { cursor: null, limit: CARDS_MAX };

/** Running jobs, and those that have just ended. */
export function LiveJobs() {
  const usage = useUsage();
  const newest = useQuery(api.gate.listJobs, NEWEST_JOBS_ARGS);
  const nowMs = useNow();
  // Jobs that ended before the screen opened get no card. They appear only in the list below.
  const [endedBefore, setEndedBefore] = useState<ReadonlySet<string> | null>(null);
  // The jobs whose worker was killed from this screen. They are tracked here because the stored job looks the same
  // whether its worker was killed or is only slow.
  const [killed, setKilled] = useState<ReadonlySet<string>>(new Set());
  if (endedBefore === null && newest !== undefined) setEndedBefore(new Set(endedOf(newest.jobs)));
  if (usage === undefined || newest === undefined || nowMs === null) return null;

  const ended = newest.jobs.filter(
    ({ id, endedAtMs }) =>
      endedAtMs !== null && endedAtMs >= nowMs - ENDED_SHOWN_MS && endedBefore?.has(id) !== true,
  );
  // `usage.running` has a maximum length, so it may lack the newest jobs. Add those jobs from `newest`.
  const listedIds = new Set(usage.running.map(({ id }) => id));
  const isUnlisted = ({ id, status }: JobView): boolean => status === "running" && !listedIds.has(id);
  const running = [...usage.running, ...newest.jobs.filter(isUnlisted)];
  const shown = [...running, ...ended]
    .toSorted((one, other) => other.startedAtMs - one.startedAtMs || (one.key < other.key ? -1 : 1))
    .slice(0, CARDS_MAX);
  if (shown.length === 0) return null;
  const more = running.length + ended.length - shown.length;
  const isCut = usage.running.length >= RUNNING_JOBS_LISTED_MAX;
  return (
    <Panel
      id="live"
      title="Running and just finished"
      about="Each step or heartbeat renews a job's lease. If the lease expires, the hold is released within 15 seconds."
    >
      <ul className="grid gap-3 md:grid-cols-2 xl:grid-cols-3">
        {shown.map((job) => (
          <LiveJob
            key={job.id}
            job={job}
            isKilled={killed.has(job.id)}
            onKilled={() => setKilled((before) => new Set([...before, job.id]))}
          />
        ))}
      </ul>
      {more > 0 && <p className="text-sm text-muted">{isCut ? "Many" : more} more in the list below.</p>}
    </Panel>
  );
}

const endedOf = (jobs: readonly JobView[]) =>
  jobs.filter(({ endedAtMs }) => endedAtMs !== null).map(({ id }) => id);
