import { v } from "convex/values";
import { statementCostValidator } from "../lib/rules/dashboard/margin";
import { withModelCost } from "./model/dashboard/months";
import { internalMutation, internalQuery } from "./_generated/server";
import { announceDueStatements } from "./model/statements/announcer";
import { forEachRow, scheduledAction } from "./lib/background";
import { operatorOrServiceMutation, operatorOrServiceQuery } from "./lib/functions";
import { refuse } from "./lib/refuse";
import { findAccount, nextCursor } from "./lib/lookups";
import { checkPageSize } from "./lib/pagination";
import { withRun } from "./lib/runs";
import { adjustmentArgs, saveAdjustment, savedAdjustmentValidator } from "./model/statements/adjust";
import { announceStatementOfMeter, metersToAnnounce } from "./model/statements/closing";
import {
  customerStatementValidator,
  listStatements,
  readCustomerStatement,
} from "./model/statements/customerStatements";
import { announceFees, feesToAnnounce, trackFeeStatements } from "./model/statements/feeStatements";
import { cacheBustingArgs } from "./tables/validators";

export const experimental_reuseContext = true;

/**
 * Reads and adjusts the statements of any customer. Also contains the worker that sends `statement.closed` for ended
 * cycles.
 */

const cursorValidator = v.union(v.string(), v.null());
const cycleArgs = { cycle: v.optional(v.string()), ...cacheBustingArgs };

const dueIdValidator = v.union(v.id("meters"), v.id("feeStatements"));

const PAGE = 100;

export const list = operatorOrServiceQuery({
  allowReadOnly: true,
  args: { ...cycleArgs, cursor: cursorValidator, limit: v.number(), withCosts: v.optional(v.boolean()) },
  returns: v.object({
    statements: v.array(customerStatementValidator.extend({ models: v.optional(statementCostValidator) })),
    cursor: cursorValidator,
  }),
  handler: async (ctx, args) => {
    checkPageSize(args.limit);
    const page = await listStatements(ctx, args, Date.now());
    if (!args.withCosts) return page;
    return {
      ...page,
      statements: await Promise.all(page.statements.map((each) => withModelCost(ctx, each))),
    };
  },
});

export const ofAccount = operatorOrServiceQuery({
  allowReadOnly: true,
  args: { ...cycleArgs, accountId: v.string() },
  returns: customerStatementValidator,
  handler: async (ctx, { accountId, cycle }) => {
    const account = (await findAccount(ctx, accountId)) ?? refuse("not_found", "Account not found");
    return await readCustomerStatement(ctx, account, cycle, Date.now());
  },
});

export const adjust = operatorOrServiceMutation({
  args: { accountId: v.string(), ...adjustmentArgs },
  returns: savedAdjustmentValidator,
  handler: async (ctx, { accountId, ...request }) => {
    const account = (await findAccount(ctx, accountId)) ?? refuse("not_found", "Account not found");
    return await saveAdjustment(ctx, account, request, ctx.actor, Date.now());
  },
});

export const run = scheduledAction({
  args: {},
  handler: (ctx) => withRun(ctx, "statements", () => announceDueStatements(ctx, Date.now())),
});

export const listDue = internalQuery({
  args: {
    table: v.union(v.literal("meters"), v.literal("feeStatements")),
    nowMs: v.number(),
    cursor: cursorValidator,
  },
  returns: v.object({ ids: v.array(dueIdValidator), cursor: cursorValidator }),
  handler: async (ctx, { table, nowMs, cursor }) => {
    const due = table === "meters" ? metersToAnnounce(ctx, nowMs) : feesToAnnounce(ctx, nowMs);
    const page = await due.paginate({ numItems: PAGE, cursor });
    return { ids: page.page.map(({ _id }) => _id), cursor: nextCursor(page) };
  },
});

export const announce = internalMutation({
  args: { id: dueIdValidator },
  returns: v.boolean(),
  handler: async (ctx, { id }) => {
    const row = await ctx.db.get(id);
    if (row === null) return false;
    return await ("feature" in row
      ? announceStatementOfMeter(ctx, row, Date.now())
      : announceFees(ctx, row, Date.now()));
  },
});

/**
 * Runs after an edit gives a plan a fee. It starts tracking each customer's cycles, so that `statement.closed` is sent
 * even for a cycle without usage.
 */
export const watchPlan = forEachRow("statements:watchPlan", {
  args: { planKey: v.string(), sinceMs: v.number() },
  // Keep pages small, so that a page rarely conflicts with a change to one of its customers.
  pageSize: 100,
  rows: ({ db }, { planKey }) =>
    db
      .query("accounts")
      .withIndex("by_local_plan", (q) => q.eq("localPlanKey", planKey).eq("deletedAtMs", null)),
  each: (ctx, { _id }, { sinceMs }) => trackFeeStatements(ctx, _id, sinceMs),
});
