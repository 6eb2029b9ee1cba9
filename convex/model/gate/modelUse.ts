import { type JobView, viewJob } from "../../../lib/rules/gate/job-view";
import { must } from "../../../lib/shared/assert";
import { hasModelUse, type ModelUse, type StoredModelUse } from "../../../lib/rules/usage/model-use";
import type { Doc } from "../../_generated/dataModel";
import type { Principal } from "../../lib/principal";
import { termsOfJob } from "./jobPlan";
import { refuseCall } from "./callError";
import type { UnitOfWork } from "./unitOfWork";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import { addLateChildCost } from "./runs";

/**
 * Stores the tokens and cost of a job's model call. Summaries add up ledger entries, so exactly one entry per job
 * records these values.
 */

/** Rejects a model call's cost unless it comes from a service key. */
export function checkCostPermission({ isService }: Principal, use: ModelUse | undefined): void {
  if (use?.cost !== undefined && !isService)
    refuseCall("forbidden", "Sending model.cost needs a service key");
}

/** Adds the cost to the job of a gate result, if the caller may see it. */
export async function withCost<Result extends object>(
  { jobs }: UnitOfWork,
  principal: Principal,
  result: Result & { job?: JobView },
): Promise<Result> {
  const { job } = result;
  if (!principal.seesCosts || job === undefined || (job.model ?? job.children) === undefined) return result;
  const stored = must(await jobs.byId(job.id), `job ${job.id} is missing`);
  return { ...result, job: viewJob(job.id, stored, principal) };
}

/** Records the tokens and cost that a worker reports after its job has already ended. They are not billed. */
export async function addLateModelUse(
  unit: UnitOfWork,
  job: Doc<"jobs">,
  use: StoredModelUse,
): Promise<Doc<"jobs">> {
  // Entries are immutable, so a job that already has an entry gets a second one under another key.
  await recordUnbilledModelUse(unit, job, job.usedUnits > 0 ? `${job._id}:model` : job._id, use);
  await addLateChildCost(unit, job, use.modelCost);
  return await unit.jobs.update(job, use);
}

/** Writes an entry with 0 units for a model call that cost the operator money but is not billed to the customer. */
export async function recordUnbilledModelUse(
  unit: UnitOfWork,
  job: Doc<"jobs">,
  key: string,
  use: StoredModelUse,
): Promise<void> {
  if (!hasModelUse(use)) return;
  const budget = await unit.budget(job.feature, job.cycle);
  const terms = await termsOfJob(unit, job, 0, 0);
  await unit.spend(
    { terms, budget, windows: [], budgetUnits: 0, grants: [] },
    { key, atMs: terms.atMs, sinceMs: termsStartMs(job), origin: { kind: "job", jobId: job._id }, use },
  );
}
