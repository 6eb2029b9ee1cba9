import { v } from "convex/values";

import { decideRate } from "../../../lib/rules/gate/rate";
import { internalMutation } from "../../_generated/server";
import { providerActValidator } from "../../tables/validators";

export const experimental_reuseContext = true;

/**
 * How often one person may have the provider asked by hand. All customers share what it answers in a minute, and a
 * browser can call without end: unbounded, one of them could leave the others without a limit.
 */

/** Of each act in a minute. Nobody is at the plan page and back more often, so whoever returns is never kept waiting. */
const ASKS_PER_MINUTE = 10;

/** Whether `who` may set this going once more, which is counted if so. */
export const take = internalMutation({
  args: { who: v.string(), act: providerActValidator },
  returns: v.boolean(),
  handler: async (ctx, { who, act }) => {
    const row = await ctx.db
      .query("providerAsks")
      .withIndex("by_who_act", (q) => q.eq("who", who).eq("act", act))
      .unique();
    const asked = { limitPerMinute: ASKS_PER_MINUTE, windowStartMs: 0, count: 0, ...row };
    const decision = decideRate(asked, Date.now());
    if (decision.kind === "closed") return false;
    const { windowStartMs, count } = decision.after;
    if (row === null) await ctx.db.insert("providerAsks", { who, act, windowStartMs, count });
    else await ctx.db.patch(row._id, { windowStartMs, count });
    return true;
  },
});
