import {
  actionGeneric as action,
  makeFunctionReference,
  mutationGeneric as mutation,
  queryGeneric as query,
} from "convex/server";
import { v } from "convex/values";

const NOW = makeFunctionReference<"query">("clock:now");

export const now = query({
  args: { tag: v.optional(v.string()) },
  handler: async (ctx) => {
    await ctx.db.query("notes").collect();
    return Date.now();
  },
});

export const touch = mutation({ args: {}, handler: (ctx) => ctx.db.insert("notes", { text: "" }) });

export const nowFromAction = action({ args: {}, handler: (ctx) => ctx.runQuery(NOW, {}) });

export const nowWithLimits = mutation({
  args: {},
  handler: (ctx) => ctx.runQuery(NOW, {}, { transactionLimits: { documentsRead: 1 } }),
});

export const timerArgument = action({
  args: {},
  handler: () =>
    new Promise<string>((resolve) => {
      setTimeout(resolve, 0, "passed");
    }),
});
