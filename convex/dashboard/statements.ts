import { v } from "convex/values";
import { operatorQuery } from "../lib/functions";
import { listMonths, monthPageValidator, monthValidator, readMonthPage } from "../model/dashboard/months";

export const experimental_reuseContext = true;

/** Returns the rolled-up statements of each month. `dashboard/overview:asOf` returns when they were computed. */

export const months = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.array(monthValidator),
  handler: (ctx) => listMonths(ctx),
});

export const ofMonth = operatorQuery({
  allowReadOnly: true,
  args: {
    month: v.string(),
    text: v.optional(v.string()),
    sort: v.optional(v.union(v.literal("total"), v.literal("margin"))),
    cursor: v.union(v.string(), v.null()),
  },
  returns: monthPageValidator,
  handler: (ctx, args) => readMonthPage(ctx, args),
});
