import { v } from "convex/values";
import { FEATURE_CLICKS } from "../lib/rules/billing/features";
import { pagedMutation } from "./lib/background";
import {
  accountMutation,
  accountQuery,
  operatorOrServiceQuery,
  operatorQuery,
  serverMutation,
} from "./lib/functions";
import { refuse } from "./lib/refuse";
import { findAccount } from "./lib/lookups";
import { toMutationHandler } from "./model/gate/calls";
import { refundResultValidator } from "./model/usage/refundResult";
import { refundArgs, refundUsage } from "./model/usage/refunds";
import { recordEventsWithinRate } from "./model/usage/overLimit";
import { recordArgs, recordReturns } from "./model/usage/events";
import { clickUsage } from "./model/usage/clickUsage";
import { featureUsageValidator, usageOfAllFeatures } from "./model/usage/featureUsage";
import { balanceFactsOf, balanceFields } from "./model/usage/usagePrice";
import { addSummaryPage, readSummaryPage, summaryPageValidator } from "./model/ledger/summaries";
import { checkOmittedFeature } from "./model/pricing/omittedFeature";
import { AccountReader } from "./model/pricing/reader";
import { cacheBustingArgs } from "./tables/validators";
import { readStatement, statementValidator } from "./model/statements/statement";

export const experimental_reuseContext = true;

/** Usage events, breakdowns and statements. */

export const record = accountMutation({
  scope: "jobs:write",
  args: recordArgs,
  returns: recordReturns,
  handler: toMutationHandler(recordEventsWithinRate),
});

export const refund = accountMutation({
  scope: "jobs:write",
  args: refundArgs,
  returns: refundResultValidator,
  handler: toMutationHandler(refundUsage),
});

const summaryArgs = {
  feature: v.optional(v.string()),
  cycle: v.optional(v.string()),
  groupBy: v.string(),
  after: v.optional(v.number()),
  ...cacheBustingArgs,
};

export const summaryPage = accountQuery({
  scope: "usage:read",
  args: summaryArgs,
  returns: summaryPageValidator,
  handler: async (ctx, args) => {
    await checkOmittedFeature(new AccountReader(ctx, ctx.principal.account, Date.now()), args.feature);
    return await readSummaryPage(ctx, ctx.principal, args, Date.now());
  },
});

export const summaryPageOfAccount = operatorOrServiceQuery({
  allowReadOnly: true,
  args: { ...summaryArgs, accountId: v.string() },
  returns: summaryPageValidator,
  handler: async (ctx, { accountId, ...args }) => {
    const account = (await findAccount(ctx, accountId)) ?? refuse("not_found", "Account not found");
    await checkOmittedFeature(new AccountReader(ctx, account, Date.now()), args.feature);
    return await readSummaryPage(ctx, { account, seesCosts: true }, args, Date.now());
  },
});

/** Adds a page of a cycle's clicks to its checkpoint. Returns whether there are more pages. */
export const summarizeClicks = serverMutation({
  args: { accountId: v.id("accounts"), cycle: v.string() },
  returns: v.boolean(),
  handler: (ctx, id) => addSummaryPage(ctx, { ...id, feature: FEATURE_CLICKS }, Date.now()),
});

export const statement = accountQuery({
  scope: "usage:read",
  args: { cycle: v.optional(v.string()), ...cacheBustingArgs },
  returns: statementValidator,
  handler: (ctx, { cycle }) => readStatement(ctx, ctx.principal.account, cycle, Date.now()),
});

export const ofAccount = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...cacheBustingArgs },
  returns: v.array(featureUsageValidator.extend(balanceFields)),
  handler: async (ctx, { accountId }) => {
    const account = await findAccount(ctx, accountId);
    if (account === null) return [];
    const nowMs = Date.now();
    const rows = await usageOfAllFeatures(ctx, account, nowMs);
    const clicks = await clickUsage(ctx, account, nowMs);
    // Include clicks only for a customer that can sign in, and so create links, or that has clicks or a click limit.
    if (account.kindeUserId !== null || clicks.usedUnits > 0 || clicks.freeUnits !== null) rows.push(clicks);
    const reader = new AccountReader(ctx, account, nowMs);
    return await Promise.all(
      rows.map(async (row) => ({ ...row, ...(await balanceFactsOf(reader, row.feature)) })),
    );
  },
});

export const checkpoint = pagedMutation("usage:checkpoint", {
  args: { accountId: v.id("accounts"), feature: v.string(), cycle: v.string() },
  page: async (ctx, id) => ((await addSummaryPage(ctx, id, Date.now())) ? id : null),
});
