import { v } from "convex/values";
import { forEachRow, scheduledMutation } from "../lib/background";
import { operatorOrServiceMutation } from "../lib/functions";
import { requireCustomer } from "../lib/principal";
import { customerValidator, viewCustomer } from "../model/customers/customers";
import { stopOnRequest } from "../model/providers/stripe/topUpRules";
import { followPack } from "../model/subscriptions/topUps/consent";

export const experimental_reuseContext = true;

/** It calls nothing at Stripe, so an outage there cannot delay a stop. */
export const stop = operatorOrServiceMutation({
  args: { externalId: v.string() },
  returns: v.object({ customer: customerValidator }),
  handler: async (ctx, { externalId }) => {
    await stopOnRequest(ctx, await requireCustomer(ctx, externalId), { actor: ctx.actor }, Date.now());
    return { customer: await viewCustomer(ctx, await requireCustomer(ctx, externalId), Date.now()) };
  },
});

/** After an edit or deletion of a pack. Each purchase also checks the pack itself. */
export const checkPack = forEachRow("billing/autoTopUps:checkPack", {
  args: { key: v.string() },
  pageSize: 50,
  rows: (ctx, { key }) =>
    ctx.db.query("autoTopUps").withIndex("by_pack", (q) => q.eq("consent.pack.key", key)),
  each: (ctx, rule) => followPack(ctx, rule, Date.now()),
});

/** When the time to undo an edit of the rule's pack has ended. */
export const checkRule = scheduledMutation({
  args: { ruleId: v.id("autoTopUps") },
  async handler(ctx, { ruleId }) {
    const rule = await ctx.db.get(ruleId);
    if (rule !== null) await followPack(ctx, rule, Date.now());
  },
});
