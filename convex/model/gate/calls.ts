import { type ObjectType, v } from "convex/values";

import { must } from "../../../lib/shared/assert";
import { checkUnits } from "../../../lib/shared/units";
import { type AdmitAnswer, admitAt, closeDesk, openDesk } from "./admission";
import { extendJob } from "./extension";
import type { MutationCtx } from "../../_generated/server";
import { type Principal, refuse } from "../../lib/functions";
import { chargeJob, heartbeatJob, settleJob } from "./jobEvents";
import {
  jobViewValidator,
  limitViewValidator,
  requestArgs,
  settleOutcomeValidator,
} from "../../../lib/gate/validators";
import {
  leaseLostValidator,
  notFoundValidator,
  notRunningValidator,
  refreshNeededValidator,
  refreshPendingValidator,
  refusedValidator,
} from "../../tables/validators";
import { findWritableJob, requestReader } from "./requests";
import type { SettlementWrites } from "./settlementWrites";

/**
 * What an account can write through the gate: arguments, answers, and the checks before the rules. Each is a mutation of
 * its own (gate.ts) and one of the calls that a batch takes (gateBatch.ts).
 */

export const admitArgs = { key: v.string(), ...requestArgs };
export const admitReturns = v.union(
  v.object({
    kind: v.literal("admitted"),
    job: jobViewValidator,
    replayed: v.boolean(),
    limit: limitViewValidator,
  }),
  refusedValidator,
  refreshNeededValidator,
  refreshPendingValidator,
);

type AdmitCall = ObjectType<typeof admitArgs>;

export async function admit(ctx: MutationCtx, principal: Principal, args: AdmitCall, nowMs: number) {
  const [answer] = await admitEach(ctx, principal, [args], nowMs);
  return must(answer, "the admission returned no result");
}

/** Admissions in a row, each decided after the ones before it. */
export async function admitEach(
  ctx: MutationCtx,
  principal: Principal,
  sent: readonly AdmitCall[],
  nowMs: number,
) {
  const desk = openDesk(ctx, principal.account, nowMs, principal.isService);
  const readRequest = requestReader(ctx, principal.accountId, nowMs);
  const answers: AdmitAnswer[] = [];
  for (const args of sent) {
    const request = await readRequest(args);
    answers.push("code" in request ? { kind: "refused", refusal: request } : await admitAt(desk, request));
  }
  await closeDesk(desk);
  return answers;
}

export const chargeArgs = { jobId: v.string(), step: v.number(), units: v.number(), fence: v.number() };
export const chargeReturns = v.union(
  v.object({
    kind: v.literal("charged"),
    job: jobViewValidator,
    chargedUnits: v.number(),
    capped: v.boolean(),
    replayed: v.boolean(),
  }),
  v.object({
    kind: v.literal("step_conflict"),
    job: jobViewValidator,
    expectedStep: v.number(),
    recordedUnits: v.optional(v.number()),
    requestedUnits: v.optional(v.number()),
  }),
  leaseLostValidator,
  notRunningValidator,
  notFoundValidator,
  refusedValidator,
);

export async function charge(
  ctx: MutationCtx,
  principal: Principal,
  { jobId, step, units, fence }: ObjectType<typeof chargeArgs>,
  nowMs: number,
) {
  const refusal = checkUnits("step", step, { minimum: 1 }) ?? checkUnits("units", units);
  if (refusal !== null) return { kind: "refused" as const, refusal };
  const job = await findWritableJob(ctx, principal, jobId);
  if (job === null) return { kind: "not_found" as const };
  return await chargeJob(ctx, job, { step, units, fence }, nowMs);
}

export const heartbeatArgs = {
  jobId: v.string(),
  fence: v.optional(v.number()),
  takeOver: v.optional(v.boolean()),
};
export const heartbeatReturns = v.union(
  v.object({ kind: v.literal("renewed"), job: jobViewValidator }),
  leaseLostValidator,
  notRunningValidator,
  notFoundValidator,
);

export async function heartbeat(
  ctx: MutationCtx,
  principal: Principal,
  { jobId, takeOver = false, fence }: ObjectType<typeof heartbeatArgs>,
  nowMs: number,
) {
  if (fence === undefined && !takeOver) refuse("invalid", "fence is required unless takeOver is true");
  const job = await findWritableJob(ctx, principal, jobId);
  if (job === null) return { kind: "not_found" as const };
  return await heartbeatJob(ctx, job, { fence: fence ?? 0, takeOver }, nowMs);
}

export const extendArgs = {
  jobId: v.string(),
  units: v.number(),
  heldUnits: v.optional(v.number()),
  fence: v.number(),
};
export const extendReturns = v.union(
  v.object({ kind: v.literal("extended"), job: jobViewValidator }),
  refusedValidator,
  refreshNeededValidator,
  refreshPendingValidator,
  leaseLostValidator,
  notRunningValidator,
  notFoundValidator,
);

export async function extend(
  ctx: MutationCtx,
  principal: Principal,
  { jobId, units, heldUnits, fence }: ObjectType<typeof extendArgs>,
  nowMs: number,
) {
  const refusal = checkUnits("units", units, { minimum: 1 });
  if (refusal !== null) return { kind: "refused" as const, refusal };
  const job = await findWritableJob(ctx, principal, jobId);
  if (job === null) return { kind: "not_found" as const };
  return await extendJob(ctx, principal.account, job, { units, heldUnits: heldUnits ?? null, fence }, nowMs);
}

export const settleArgs = {
  jobId: v.string(),
  outcome: settleOutcomeValidator,
  estimated: v.optional(v.boolean()),
  usedUnits: v.optional(v.number()),
  fence: v.optional(v.number()),
};
export const settleReturns = v.union(
  v.object({ kind: v.literal("settled"), job: jobViewValidator, replayed: v.boolean() }),
  leaseLostValidator,
  notFoundValidator,
  refusedValidator,
);

export async function settle(
  ctx: MutationCtx,
  principal: Principal,
  { jobId, outcome, usedUnits, fence, estimated }: ObjectType<typeof settleArgs>,
  nowMs: number,
  shared?: SettlementWrites,
) {
  const refusal = usedUnits === undefined ? null : checkUnits("usedUnits", usedUnits);
  if (refusal !== null) return { kind: "refused" as const, refusal };
  const job = await findWritableJob(ctx, principal, jobId);
  if (job === null) return { kind: "not_found" as const };
  const request = { outcome, usedUnits: usedUnits ?? 0, fence: fence ?? null, estimated };
  return await settleJob(ctx, job, request, nowMs, shared);
}
