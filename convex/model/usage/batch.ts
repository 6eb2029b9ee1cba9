import { type Infer, type ObjectType, v } from "convex/values";
import { GATE_BATCH_MAX } from "../../../lib/rules/gate/batch";
import { EVENTS_MAX } from "../../../lib/rules/usage/event";
import type { MutationCtx } from "../../_generated/server";
import { authorizeForwardedCaller, forwardedCallerValidator, type Principal } from "../../lib/principal";
import { refuse } from "../../lib/refuse";
import { replacesRunningJob } from "../gate/replacement";
import { findEvent, recordArgs, recordReturns } from "./events";
import { mayExceedOverLimitRate, recordEventsWithinRate } from "./overLimit";
import { asCallError, CallError } from "../gate/callError";
import * as calls from "../gate/calls";
import { currentPayerStamp, isGateway } from "../gate/gatewayPayer";
import * as results from "../gate/results";
import { inUnitOfWork, type UnitOfWork } from "../gate/unitOfWork";

/**
 * Runs several gate calls for one account in one transaction. Each call has the result that it would have had on its
 * own.
 */

const callValidator = v.union(
  v.object({ call: v.literal("admit"), ...calls.admitArgs }),
  v.object({ call: v.literal("charge"), ...calls.chargeArgs }),
  v.object({ call: v.literal("heartbeat"), ...calls.heartbeatArgs }),
  v.object({ call: v.literal("extend"), ...calls.extendArgs }),
  v.object({ call: v.literal("settle"), ...calls.settleArgs }),
  v.object({ call: v.literal("record"), ...recordArgs }),
);
type Call = Infer<typeof callValidator>;

const resultValidator = v.union(
  ...results.admitReturns.members,
  ...results.chargeReturns.members,
  ...results.heartbeatReturns.members,
  ...results.extendReturns.members,
  ...results.settleReturns.members,
  ...recordReturns.members,
);
type Result = Infer<typeof resultValidator>;

const outcomeValidator = v.union(
  ...resultValidator.members,
  /** The error that the call would have thrown if it had been sent on its own. */
  v.object({ kind: v.literal("error"), code: v.string(), message: v.string() }),
  /**
   * The call did not run and must be sent on its own, because it belongs to another account or could roll back the
   * whole batch.
   */
  v.object({ kind: v.literal("send_alone") }),
);
type Outcome = Infer<typeof outcomeValidator>;

export const accountBatchArgs = {
  callers: v.array(forwardedCallerValidator),
  /** `caller` is an index into `callers`. A batch without calls only resolves the callers' account ids. */
  calls: v.array(v.object({ caller: v.number(), args: callValidator })),
};

export const accountBatchReturns = v.object({
  /** The account id of each caller, or null if the caller was refused. */
  accountIds: v.array(v.union(v.string(), v.null())),
  outcomes: v.array(outcomeValidator),
});

/**
 * Runs the calls of several callers, and authorizes each caller separately. The batch belongs to the account of the
 * first authorized caller.
 */
export async function runAccountBatch(
  ctx: MutationCtx,
  batch: ObjectType<typeof accountBatchArgs>,
  nowMs: number,
): Promise<Infer<typeof accountBatchReturns>> {
  if (batch.calls.length > 0) checkSize(batch.calls.map(({ args }) => args));
  const callers = await Promise.all(
    batch.callers.map((caller) => authorizeForwardedCaller(ctx, caller, "jobs:write").catch(asCallError)),
  );
  const principals = callers.map((caller) => (caller instanceof CallError ? null : caller));
  const account = principals.find((principal) => principal !== null)?.account;

  const runnable: { index: number; principal: Principal; call: Call }[] = [];
  const outcomes = batch.calls.map(({ caller, args: call }, index): Outcome => {
    const principal = callers[caller] ?? refuse("invalid", `The batch has no caller ${caller}`);
    if (principal instanceof CallError) return errorOutcome(principal);
    if (principal.accountId === account?._id) runnable.push({ index, principal, call });
    return { kind: "send_alone" };
  });
  if (account !== undefined)
    await inUnitOfWork(ctx, account, nowMs, async (unit) => {
      await Promise.all(runnable.flatMap(({ principal, call }) => readAhead(unit, principal, call)));
      for (const { index, principal, call } of runnable) {
        if (call.call === "record" && (await mayExceedOverLimitRate(unit, principal, call.events.length)))
          continue;
        if (call.call === "admit" && call.attempt !== undefined) {
          const latest = await unit.jobs.byKey(call.key, principal.isService);
          // A replacement needs a transaction of its own.
          if (latest !== null && replacesRunningJob(latest, call, nowMs)) continue;
        }
        outcomes[index] = await runCall(unit, principal, call).catch(errorOutcome);
      }
    });
  return { accountIds: principals.map((principal) => principal?.accountId ?? null), outcomes };
}

function errorOutcome(error: unknown): Outcome {
  if (!(error instanceof CallError)) throw error;
  return { kind: "error", code: error.data.code, message: error.data.message };
}

function checkSize(batch: readonly Call[]): void {
  if (batch.length === 0 || batch.length > GATE_BATCH_MAX)
    refuse("invalid", `A batch must have 1 to ${GATE_BATCH_MAX} calls`);
  if (batch.reduce((sum, call) => sum + (call.call === "record" ? call.events.length : 0), 0) > EVENTS_MAX)
    refuse("invalid", `A batch can have at most ${EVENTS_MAX} events`);
}

/**
 * Starts a call's reads early. Convex serves concurrent reads in one round trip, and a shorter transaction conflicts
 * less.
 */
function readAhead(unit: UnitOfWork, principal: Principal, call: Call): Promise<unknown>[] {
  if (call.call === "record") return call.events.map(({ key }) => findEvent(unit, principal, key));
  if (call.call !== "admit") return [unit.jobs.byId(call.jobId)];
  const job = unit.jobs.byKey(call.key, principal.isService);
  const reads = call.parentJobId === undefined ? [job] : [job, unit.jobs.byId(call.parentJobId)];
  return call.assumed && isGateway(principal) ? [...reads, currentPayerStamp(unit, call.assumed)] : reads;
}

function runCall(unit: UnitOfWork, principal: Principal, call: Call): Promise<Result> {
  switch (call.call) {
    case "admit":
      return calls.admit(unit, principal, call);
    case "charge":
      return calls.charge(unit, principal, call);
    case "heartbeat":
      return calls.heartbeat(unit, principal, call);
    case "extend":
      return calls.extend(unit, principal, call);
    case "settle":
      return calls.settle(unit, principal, call);
    case "record":
      return recordEventsWithinRate(unit, principal, call);
  }
}
