import { type Infer, v } from "convex/values";

import { GATE_BATCH_MAX } from "../lib/gate/batch";
import { must } from "../lib/shared/assert";
import type { MutationCtx } from "./_generated/server";
import { accountMutation, type Principal, refuse } from "./lib/functions";
import * as calls from "./model/gate/calls";
import { SettlementWrites } from "./model/gate/settlementWrites";

/** Several writes of one account in one transaction. */

const callValidator = v.union(
  v.object({ call: v.literal("admit"), ...calls.admitArgs }),
  v.object({ call: v.literal("charge"), ...calls.chargeArgs }),
  v.object({ call: v.literal("heartbeat"), ...calls.heartbeatArgs }),
  v.object({ call: v.literal("extend"), ...calls.extendArgs }),
  v.object({ call: v.literal("settle"), ...calls.settleArgs }),
);

const answerValidator = v.union(
  ...calls.admitReturns.members,
  ...calls.chargeReturns.members,
  ...calls.heartbeatReturns.members,
  ...calls.extendReturns.members,
  ...calls.settleReturns.members,
);

/**
 * Answers each call as its own mutation would, in their order, each after the ones before it. All of them are committed
 * or none: a call that throws takes the others with it, and the caller sends each alone.
 */
export const run = accountMutation({
  scope: "jobs:write",
  args: { calls: v.array(callValidator) },
  returns: v.array(answerValidator),
  handler: async (ctx, { calls: sent }) => {
    if (sent.length === 0 || sent.length > GATE_BATCH_MAX) {
      refuse("invalid", `a batch must have 1 to ${GATE_BATCH_MAX} calls`);
    }
    const nowMs = Date.now();
    const { principal } = ctx;
    const answers: Answer[] = [];
    const settlements = new SettlementWrites(ctx, nowMs);
    for (let next = 0; next < sent.length; next = answers.length) {
      const call = must(sent[next], "the batch has no next call");
      if (call.call !== "settle") await settlements.save();
      const admissions = admissionsFrom(sent, next);
      if (admissions.length > 0) answers.push(...(await calls.admitEach(ctx, principal, admissions, nowMs)));
      else answers.push(await runOther(ctx, principal, call, nowMs, settlements));
    }
    await settlements.save();
    return answers;
  },
});

type Call = Infer<typeof callValidator>;
type Answer = Infer<typeof answerValidator>;

/** The admissions from a place on, up to the first call that is none: they share what they read and write. */
function admissionsFrom(sent: readonly Call[], start: number) {
  const admissions: Omit<Extract<Call, { call: "admit" }>, "call">[] = [];
  for (const each of sent.slice(start)) {
    if (each.call !== "admit") break;
    const { call: _call, ...args } = each;
    admissions.push(args);
  }
  return admissions;
}

async function runOther(
  ctx: MutationCtx,
  principal: Principal,
  call: Call,
  nowMs: number,
  settlements: SettlementWrites,
): Promise<Answer> {
  switch (call.call) {
    case "charge":
      return await calls.charge(ctx, principal, call, nowMs);
    case "heartbeat":
      return await calls.heartbeat(ctx, principal, call, nowMs);
    case "extend":
      return await calls.extend(ctx, principal, call, nowMs);
    case "settle":
      return await calls.settle(ctx, principal, call, nowMs, settlements);
    case "admit":
      throw new Error("admissions are run together");
  }
}
