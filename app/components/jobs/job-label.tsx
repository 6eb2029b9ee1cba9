import type { ReactNode } from "react";
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { KindName } from "../billing/kind-name.tsx";

/** A job's kind, key and attempt. A counted job adds the count that it holds or, once it has ended, the count that it billed. */
export function JobLabel({ job }: { job: JobView }): ReactNode {
  return (
    <>
      <span className="font-medium">
        <KindName kind={job.kind} count={job.usedCount ?? job.count} />
      </span>{" "}
      <span className="font-mono text-xs text-muted">{job.key}</span>
      {job.attempt !== undefined && (
        <span className="text-xs whitespace-nowrap text-muted"> attempt {job.attempt}</span>
      )}
    </>
  );
}
