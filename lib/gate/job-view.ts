import type { Infer } from "convex/values";
import type { Job } from "./types.ts";
import { jobViewValidator } from "./validators.ts";

export type JobView = Readonly<Infer<typeof jobViewValidator>>;

const FIELDS = Object.keys(jobViewValidator.fields) as (keyof JobView)[];

/** The public fields of a job, with defaults for those that are not stored. */
export function viewJob(id: string, job: Job): JobView {
  const all: JobView = {
    ...job,
    id,
    returnedUnits: job.status === "running" ? 0 : job.heldUnits - job.usedUnits,
    lateUnits: job.lateUnits ?? 0,
    estimated: job.estimated ?? false,
    startedByService: job.startedByService ?? false,
    metadata: job.metadata ?? {},
    workerId: job.workerId ?? null,
  };
  const view: Partial<Record<keyof JobView, unknown>> = {};
  for (const field of FIELDS) view[field] = all[field];
  return view as JobView;
}
