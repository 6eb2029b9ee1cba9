import { type ChargeRequest, decideCharge } from "../../../lib/gate/charge";
import { decideHeartbeat } from "../../../lib/gate/heartbeat";
import { phaseOf, reactionTo } from "../../../lib/gate/job-state";
import { type JobView, viewJob } from "../../../lib/gate/job-view";
import { newLateUnits } from "../../../lib/gate/settle";
import type { SettleOutcome } from "../../../lib/gate/types";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { addLateUnits, BrokenJobError, endJob, expireJob } from "./jobEnds";
import type { SettlementWrites } from "./settlementWrites";

/** What happens to an admitted job between its start and its end. Callers have found the job and checked the numbers. */

export type ChargeAnswer =
  | { kind: "charged"; job: JobView; chargedUnits: number; capped: boolean; replayed: boolean }
  | {
      kind: "step_conflict";
      job: JobView;
      expectedStep: number;
      recordedUnits?: number;
      requestedUnits?: number;
    }
  | { kind: "lease_lost"; job: JobView }
  | { kind: "not_running"; job: JobView };

export type HeartbeatAnswer =
  | { kind: "renewed"; job: JobView }
  | { kind: "lease_lost"; job: JobView }
  | { kind: "not_running"; job: JobView };

export type SettleAnswer =
  | { kind: "settled"; job: JobView; replayed: boolean }
  | { kind: "lease_lost"; job: JobView };

export async function chargeJob(
  ctx: MutationCtx,
  job: Doc<"jobs">,
  request: ChargeRequest,
  nowMs: number,
): Promise<ChargeAnswer> {
  const decision = decideCharge(job, request, nowMs);
  switch (decision.kind) {
    case "expire":
      return { kind: "lease_lost", job: view(await expireNow(ctx, job, nowMs)) };
    case "lease_lost":
    case "not_running":
      return { kind: decision.kind, job: view(job) };
    case "step_conflict":
      return { ...decision, job: view(job) };
    case "replay": {
      const { chargedUnits, capped, leaseExpiresAtMs } = decision;
      const patch = leaseExpiresAtMs === null ? {} : { leaseExpiresAtMs };
      if (leaseExpiresAtMs !== null) await ctx.db.patch(job._id, patch);
      return { kind: "charged", job: view({ ...job, ...patch }), chargedUnits, capped, replayed: true };
    }
    case "charge": {
      const { chargedUnits, cappedUnits, patch } = decision;
      if (cappedUnits === 0) {
        await ctx.db.patch(job._id, patch);
        return {
          kind: "charged",
          job: view({ ...job, ...patch }),
          chargedUnits,
          capped: false,
          replayed: false,
        };
      }
      // The excess goes on its own: the sum of both may be more than can be counted.
      const end = { status: "capped", reportedUnits: patch.usedUnits, nowMs } as const;
      const ended = await endJob(ctx, job, end, { ...patch, overCapUnits: cappedUnits });
      return { kind: "charged", job: view(ended), chargedUnits, capped: true, replayed: false };
    }
  }
}

export async function heartbeatJob(
  ctx: MutationCtx,
  job: Doc<"jobs">,
  request: { fence: number; takeOver: boolean },
  nowMs: number,
): Promise<HeartbeatAnswer> {
  const decision = decideHeartbeat(job, request, nowMs);
  if (decision.kind === "expire") return { kind: "lease_lost", job: view(await expireNow(ctx, job, nowMs)) };
  if (decision.kind !== "renew") return { kind: decision.kind, job: view(job) };
  await ctx.db.patch(job._id, decision.patch);
  return { kind: "renewed", job: view({ ...job, ...decision.patch }) };
}

/** Without a fence the owner settles whoever works on the job; with one, only the worker that still has it may. */
export async function settleJob(
  ctx: MutationCtx,
  job: Doc<"jobs">,
  request: { outcome: SettleOutcome; usedUnits: number; fence: number | null; estimated?: boolean },
  nowMs: number,
  shared?: SettlementWrites,
): Promise<SettleAnswer> {
  const reaction = reactionTo(phaseOf(job, nowMs), "settle");
  if (reaction !== "apply") {
    await shared?.save();
    const ended = reaction === "expire" ? await expireNow(ctx, job, nowMs) : job;
    const lateUnits = newLateUnits(ended, request.usedUnits);
    if (lateUnits === 0) return { kind: "settled", job: view(ended), replayed: true };
    return { kind: "settled", job: view(await addLateUnits(ctx, ended, lateUnits)), replayed: false };
  }
  if (request.fence !== null && request.fence !== job.fence) return { kind: "lease_lost", job: view(job) };
  const end = { status: request.outcome, reportedUnits: request.usedUnits, nowMs };
  return {
    kind: "settled",
    job: view(await endJob(ctx, job, end, request.estimated ? { estimated: true } : {}, shared)),
    replayed: false,
  };
}

/** Ends a job whose lease is over because somebody asked for it. The caller has judged the lease. */
export async function expireNow(ctx: MutationCtx, job: Doc<"jobs">, nowMs: number): Promise<Doc<"jobs">> {
  const ended = await expireJob(ctx, job, nowMs);
  if (ended === null || ended === "broken") throw new BrokenJobError(`job ${job._id} cannot be ended`);
  return ended;
}

function view(job: Doc<"jobs">): JobView {
  return viewJob(job._id, job);
}
