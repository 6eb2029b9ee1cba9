import { v } from "convex/values";

import type { TableNames } from "../../../convex/_generated/dataModel";
import { internalMutation } from "../../../convex/_generated/server";

/** Inserts `times` copies of a row, bypassing the product's rules. Only tests deploy this function. */
export const insert = internalMutation({
  args: { table: v.string(), row: v.any(), times: v.number() },
  returns: v.array(v.string()),
  handler: async (ctx, { table, row, times }) => {
    const ids: string[] = [];
    for (let count = 0; count < times; count += 1) ids.push(await ctx.db.insert(table as TableNames, row));
    return ids;
  },
});

export const clear = internalMutation({
  args: { table: v.string() },
  returns: v.null(),
  handler: async (ctx, { table }) => {
    for (const { _id } of await ctx.db.query(table as TableNames).collect()) await ctx.db.delete(_id);
    return null;
  },
});

/** Cancels every function that waits to run, as if the scheduler were far behind. */
export const cancelScheduled = internalMutation({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    for (const { _id, state } of await ctx.db.system.query("_scheduled_functions").collect())
      if (state.kind === "pending") await ctx.scheduler.cancel(_id);
    return null;
  },
});
