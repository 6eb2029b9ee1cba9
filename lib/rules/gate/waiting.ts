import type { OtherJobs } from "./quota.ts";
import { slicesOf } from "./slices.ts";
import type { Job } from "./types.ts";

/** Decides which of a customer's running jobs a model call waits for. */

const isModelCall = ({ metadata, children }: Job): boolean =>
  metadata?.model !== undefined && children === undefined;

/**
 * Returns the jobs that a call does not wait for just to get a larger hold. A kept job or a run can last for hours, and
 * so can the units that children return to their run. A job that is not a model call may enclose the waiting call, and
 * would then never end first. Outside runs, the gateway's callers are other programs, so it does wait for such jobs.
 * @param jobs the running jobs that share the call's quota: its siblings in a run, or otherwise all of the feature's
 */
export function lastingJobsOf(jobs: readonly Job[], caller: { isChild: boolean; isGateway: boolean }): Job[] {
  return jobs.filter(
    (job) =>
      job.keptUntilMs !== undefined ||
      (!caller.isChild && (job.parentJobId ?? job.children) !== undefined) ||
      ((caller.isChild || !caller.isGateway) && !isModelCall(job)),
  );
}

/**
 * Decides whether a call of uncertain cost, such as one with a PDF, may run on less than its safe hold. Such a call can
 * use more than it holds, and the excess is not billed. Allowing one at a time, and none after an excess, limits the
 * loss to one call's excess per cycle.
 * @param excessUnits what earlier calls of this kind used beyond their partial holds in the cycle
 */
export function partialHoldPolicyOf(jobs: readonly Job[], excessUnits: number): OtherJobs["partialHolds"] {
  if (excessUnits > 0) return "refused";
  return jobs.some((job) => isModelCall(job) && job.heldUnits < job.requestedUnits) ? "later" : "allowed";
}

/** Returns the slices of these jobs that reduce the quota of `cycle`. A job from an earlier cycle holds only grants in it. */
export function slicesInCycle(jobs: readonly Job[], cycle: string): OtherJobs["lastingSlices"] {
  return jobs.flatMap((job) =>
    slicesOf(job).filter(({ grantId }) => job.cycle === cycle || grantId !== undefined),
  );
}
