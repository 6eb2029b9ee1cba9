import type { ReactNode } from "react";
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { KindName } from "../billing/kind-name.tsx";

/**
 * A job's kind, attempt and key. The key is last, because lists cut a long label. A counted job adds the count that it
 * holds or, once it has ended, the count that it billed.
 */
export function JobLabel({ job }: { job: JobView }): ReactNode {
  return (
    <>
      <span className="font-medium">
        <KindName kind={job.kind} count={job.usedCount ?? job.count} />
      </span>{" "}
      {job.attempt !== undefined && <span className="text-xs text-muted">attempt {job.attempt} of </span>}
      <span className="font-mono text-xs text-muted">{job.key}</span>
    </>
  );
}
