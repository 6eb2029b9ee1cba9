import { v } from "convex/values";
import { findKeyConflict, startsNextAttempt } from "../../../lib/rules/gate/attempts";
import type { AdmissionRequest } from "../../../lib/rules/gate/request";
import { isRunning } from "../../../lib/rules/gate/runs";
import { must } from "../../../lib/shared/assert";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import { internalMutation } from "../../_generated/server";
import { rollBack, rolledBackResultOf } from "../../lib/dryRun";
import { type AdmitResult, admitJob } from "./admission";
import { endJob } from "./jobEnds";
import type { RefusedRequest } from "./refusals";
import { admitReturns } from "./results";
import { inUnitOfWork, type UnitOfWork } from "./unitOfWork";

export const experimental_reuseContext = true;

/*
 * A later attempt may need the hold of the one that still runs, and must leave that one alone if it is refused. A nested
 * mutation therefore ends the earlier attempt and admits the new one, and a refusal rolls both back.
 */

interface Declined {
  readonly result: Exclude<AdmitResult, { kind: "admitted" }>;
  readonly refusals: RefusedRequest[];
}

export function replacesRunningJob(
  latest: Doc<"jobs">,
  request: Pick<AdmissionRequest, "attempt">,
  nowMs: number,
): boolean {
  return startsNextAttempt(latest, request) && isRunning(latest, nowMs);
}

/** `unit` must have no changes, and serve no later call, because the nested mutation has a unit of its own. */
export async function replaceRunningJob(
  unit: UnitOfWork,
  running: Doc<"jobs">,
  request: AdmissionRequest,
): Promise<AdmitResult> {
  const conflict = findKeyConflict(running, request);
  if (conflict !== null) return { kind: "refused", refusal: conflict };
  const args = { jobId: running._id, request, nowMs: unit.nowMs };
  try {
    return await unit.ctx.runMutation(internal.model.gate.replacement.endAndAdmit, args);
  } catch (error) {
    const { result, refusals } = rolledBackResultOf(error) as Declined;
    for (const refused of refusals) unit.addRefusal(refused);
    return result.kind === "refresh_needed" ? await unit.requestRefresh(request.feature) : result;
  }
}

export const endAndAdmit = internalMutation({
  // The caller has validated the request in the same transaction.
  args: { jobId: v.id("jobs"), request: v.any(), nowMs: v.number() },
  returns: admitReturns,
  handler: async (ctx, { jobId, nowMs, ...args }): Promise<AdmitResult> => {
    const request = args.request as AdmissionRequest;
    const job = must(await ctx.db.get(jobId), `job ${jobId} is missing`);
    const account = must(await ctx.db.get(job.accountId), `account ${job.accountId} is missing`);
    return await inUnitOfWork(ctx, account, nowMs, async (unit) => {
      await endJob(unit, job, "cancelled", 0, { replacedByAttempt: request.attempt });
      const result = await admitJob(unit, request, job.startedByService ?? false);
      if (result.kind === "admitted") return result;
      return rollBack({ result, refusals: unit.refusals });
    });
  },
});
