import type { JobView } from "../../../lib/rules/gate/job-view.ts";

/** The answers of a job's mutations that mean: nothing was done. */
export type NotDone =
  | { readonly kind: "not_found" }
  | { readonly kind: "lease_lost" | "not_running"; readonly job: JobView };

/** Why an act on a job was not done. A job that is running and has no worker here is one of the API's, or killed. */
export function whyNotDone(answer: NotDone): string {
  if (answer.kind === "not_found") return "Job not found.";
  const { status, fence } = answer.job;
  if (status === "expired") return "The lease expired and the hold was released.";
  if (status !== "running") return `The job has already ended (${status}).`;
  return answer.kind === "lease_lost"
    ? `Another worker took over the job (fence ${fence}).`
    : "This job does not run on a built-in worker.";
}
