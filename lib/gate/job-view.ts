import type { Infer } from "convex/values";
import { type CostReader, viewUse } from "../usage/model-use.ts";
import type { Job } from "./types.ts";
import { jobViewValidator } from "./validators.ts";

export type JobView = Readonly<Infer<typeof jobViewValidator>>;

const FIELDS = Object.keys(jobViewValidator.fields).filter((field) => field !== "model");

/** The public fields of a job, with defaults for those that are not stored. */
export function viewJob(id: string, job: Job, reader: CostReader = {}): JobView {
  // Adding fields after `...job` would take ten times as long in V8, and every gate call returns a job.
  const derived = {
    id,
    returnedUnits: job.status === "running" ? 0 : job.heldUnits - job.usedUnits,
    lateUnits: job.lateUnits ?? 0,
    estimated: job.estimated ?? false,
    startedByService: job.startedByService ?? false,
    metadata: job.metadata ?? {},
    workerId: job.workerId ?? null,
  };
  const stored: Omit<JobView, keyof typeof derived> = job;
  const view: Record<string, unknown> = {};
  for (const field of FIELDS) view[field] = Reflect.get(field in derived ? derived : stored, field);
  if (job.model !== undefined) view.model = viewUse(job, reader);
  return view as JobView;
}
