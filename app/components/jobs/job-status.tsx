import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { Badge, type Tone } from "../ui/badge.tsx";

export const JOB_STATUS_TONES: Record<JobView["status"], Tone> = {
  running: "accent",
  completed: "good",
  failed: "bad",
  cancelled: "neutral",
  capped: "warn",
  expired: "warn",
};

export const JOB_STATUSES = Object.keys(JOB_STATUS_TONES) as JobView["status"][];

export function JobStatus({ status }: { status: JobView["status"] }) {
  return <Badge tone={JOB_STATUS_TONES[status]}>{status}</Badge>;
}
