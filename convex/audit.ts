import { v } from "convex/values";
import { MINUTE_MS } from "../lib/shared/durations";
import { internal } from "./_generated/api";
import { internalQuery } from "./_generated/server";
import { internalAction } from "./lib/conflictRetry";
import { NAME, ACCOUNTS_PAGE, audit, accountValidator } from "./model/gate/budgetAudit";

/**
 * Checks the budgets of all accounts. There are more of them with every month, so no run has to come to the end: each
 * hour goes on where the last one stopped, and begins again after the last account.
 *
 * A start, also that after a crash or a restore, waits only for those that are open, because admissions and running jobs
 * count on no others.
 */

/** Below the ten minutes of an action, with room for the account under way. */
const HOURLY_MS = 5 * MINUTE_MS;

/** Every hour. */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    const place: number = (await ctx.runQuery(internal.lib.runs.get, { name: NAME }))?.goOnAfter ?? 0;
    await audit(ctx, { which: "all", timeMs: HOURLY_MS, place });
    return null;
  },
});

export const listAccounts = internalQuery({
  args: { after: v.number() },
  returns: v.array(accountValidator),
  handler: async (ctx, { after }) => {
    const accounts = await ctx.db
      .query("accounts")
      .withIndex("by_creation_time", (q) => q.gt("_creationTime", after))
      .take(ACCOUNTS_PAGE);
    return accounts.map(({ _id: accountId, _creationTime: createdAtMs }) => ({ accountId, createdAtMs }));
  },
});
