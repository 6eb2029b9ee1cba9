import { v } from "convex/values";
import { operatorMutation } from "../lib/functions";
import { requireAccount } from "../model/customers/openAccount";
import { endJobAsOperator } from "../model/gate/operatorEnd";
import { inUnitOfWork } from "../model/gate/unitOfWork";

export const experimental_reuseContext = true;

/** Ends a running job from its customer's page. */
export const end = operatorMutation({
  args: { accountId: v.string(), jobId: v.string() },
  returns: v.object({ usedUnits: v.number() }),
  handler: async (ctx, { accountId, jobId }) =>
    await inUnitOfWork(ctx, await requireAccount(ctx, accountId), Date.now(), (unit) =>
      endJobAsOperator(unit, jobId, ctx.actor),
    ),
});
