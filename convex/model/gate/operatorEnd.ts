import { must } from "../../../lib/shared/assert";
import { refuse } from "../../lib/refuse";
import { writeAuditLog } from "../records/auditLog";
import { settleJob } from "./jobEvents";
import type { UnitOfWork } from "./unitOfWork";

/** Cancels a job, which bills what it has charged so far. A job that has already ended is unchanged. */
export async function endJobAsOperator(
  unit: UnitOfWork,
  jobId: string,
  actor: string,
): Promise<{ usedUnits: number }> {
  const job = (await unit.jobs.byId(jobId)) ?? refuse("not_found", "This customer has no such job");
  if (job.status !== "running") return { usedUnits: job.usedUnits };
  await settleJob(unit, job, { outcome: "cancelled", usedUnits: 0, fence: null });
  const { accountId, feature, usedUnits } = must(await unit.jobs.byId(jobId), "the ended job is missing");
  const details = { jobId, feature, usedUnits };
  await writeAuditLog(unit.ctx, { actor, action: "job_ended", accountId, details, nowMs: unit.nowMs });
  return { usedUnits };
}
