import { v } from "convex/values";
import { accountQuery, operatorMutation } from "../lib/functions";
import { requireAccount } from "../model/customers/openAccount";
import { endJobAsOperator } from "../model/gate/operatorEnd";
import { inUnitOfWork } from "../model/gate/unitOfWork";
import { viewJob } from "../../lib/rules/gate/job-view";
import { jobViewValidator } from "../../lib/rules/gate/validators";
import { archivedBeforeMs, archiveCutoffFields } from "../model/records/archiveCut";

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

const FOUND_MAX = 25;

/** Finds jobs whose key starts with `keyStart`, sorted by key. */
export const search = accountQuery({
  scope: "jobs:read",
  args: { keyStart: v.string() },
  returns: v.object({ jobs: v.array(jobViewValidator), hasMore: v.boolean(), ...archiveCutoffFields }),
  handler: async (ctx, { keyStart }) => {
    const found = await ctx.db
      .query("jobs")
      .withIndex("by_key_attempt", (q) =>
        q.eq("accountId", ctx.principal.accountId).gte("key", keyStart).lt("key", `${keyStart}\u{10ffff}`),
      )
      .take(FOUND_MAX + 1);
    return {
      jobs: found.slice(0, FOUND_MAX).map((job) => viewJob(job._id, job)),
      hasMore: found.length > FOUND_MAX,
      archivedBeforeMs: await archivedBeforeMs(ctx, ctx.principal.account.createdAtMs),
    };
  },
});
