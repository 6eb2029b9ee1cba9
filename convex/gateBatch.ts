import { type Infer, v } from "convex/values";

import { GATE_BATCH_MAX } from "../lib/gate/batch";
import { accountMutation, type Principal, refuse } from "./lib/functions";
import * as calls from "./model/gate/calls";
import * as results from "./model/gate/results";
import type { UnitOfWork } from "./model/gate/unitOfWork";

/** Several writes of one account in one transaction. */

const callValidator = v.union(
  v.object({ call: v.literal("admit"), ...calls.admitArgs }),
  v.object({ call: v.literal("charge"), ...calls.chargeArgs }),
  v.object({ call: v.literal("heartbeat"), ...calls.heartbeatArgs }),
  v.object({ call: v.literal("extend"), ...calls.extendArgs }),
  v.object({ call: v.literal("settle"), ...calls.settleArgs }),
);
type Call = Infer<typeof callValidator>;

const resultValidator = v.union(
  ...results.admitReturns.members,
  ...results.chargeReturns.members,
  ...results.heartbeatReturns.members,
  ...results.extendReturns.members,
  ...results.settleReturns.members,
);
type Result = Infer<typeof resultValidator>;

/** Runs the calls in order, each as its own mutation would. If one throws, none is committed and the caller sends each alone. */
export const run = accountMutation({
  scope: "jobs:write",
  args: { calls: v.array(callValidator) },
  returns: v.array(resultValidator),
  handler: calls.transaction(async (unit, principal, batch: { calls: Call[] }) => {
    if (batch.calls.length === 0 || batch.calls.length > GATE_BATCH_MAX)
      refuse("invalid", `a batch must have 1 to ${GATE_BATCH_MAX} calls`);
    const answers: Result[] = [];
    for (const call of batch.calls) answers.push(await runCall(unit, principal, call));
    return answers;
  }),
});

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
  }
}
