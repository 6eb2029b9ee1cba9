import type { ReactNode } from "react";
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { formatAmount } from "../../../lib/shared/unit-text.ts";

/** Marks a run and its children in a list of jobs, where the children's units appear in both rows. */
export function RunNote({ job: { parentJobId, children } }: { job: JobView }): ReactNode {
  if ((parentJobId ?? children) === undefined) return null;
  return (
    <span className="block text-xs text-muted">
      {children === undefined ? "Part of a run" : `A run, including ${formatAmount(children.count, "calls")}`}
    </span>
  );
}
