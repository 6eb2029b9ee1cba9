import { v } from "convex/values";
import { internal } from "./_generated/api";
import { internalQuery } from "./_generated/server";
import { internalAction } from "./lib/conflictRetry";
import { NAME, ACCOUNTS_PAGE, audit, accountValidator } from "./model/gate/budgetAudit";

/**
 * Checks the budgets of all accounts. Each hourly run resumes where the previous one stopped, and the run after the last
 * account starts over. Startup audits only open budgets, because admissions and running jobs use no others.
 */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    const after: number = (await ctx.runQuery(internal.lib.runs.get, { name: NAME }))?.goOnAfter ?? 0;
    await audit(ctx, { after, isHourly: true });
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
