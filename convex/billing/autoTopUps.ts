import { v } from "convex/values";
import { forEachRow, scheduledMutation } from "../lib/background";
import { operatorOrServiceMutation } from "../lib/functions";
import { requireCustomer } from "../lib/principal";
import { customerValidator, viewCustomer } from "../model/customers/view";
import { stopTopUpOnRequest } from "../model/providers/stripe/topUpRules";
import { syncTopUpRuleWithPack } from "../model/subscriptions/packs/consent";

export const experimental_reuseContext = true;

/** Stops a customer's automatic top-up. It makes no request to Stripe, so a Stripe outage cannot delay the stop. */
export const stop = operatorOrServiceMutation({
  args: { externalId: v.string() },
  returns: v.object({ customer: customerValidator }),
  handler: async (ctx, { externalId }) => {
    await stopTopUpOnRequest(ctx, await requireCustomer(ctx, externalId), { actor: ctx.actor }, Date.now());
    return { customer: await viewCustomer(ctx, await requireCustomer(ctx, externalId), Date.now()) };
  },
});

/** After a pack is edited or deleted, rechecks each top-up rule that buys the pack. Each purchase also checks the pack. */
export const checkPack = forEachRow("billing/autoTopUps:checkPack", {
  args: { key: v.string() },
  pageSize: 50,
  rows: (ctx, { key }) =>
    ctx.db.query("autoTopUps").withIndex("by_pack", (q) => q.eq("consent.pack.key", key)),
  each: (ctx, rule) => syncTopUpRuleWithPack(ctx, rule, Date.now()),
});

/** Rechecks a top-up rule once an edit of its pack can no longer be undone. */
export const checkRule = scheduledMutation({
  args: { ruleId: v.id("autoTopUps") },
  async handler(ctx, { ruleId }) {
    const rule = await ctx.db.get(ruleId);
    if (rule !== null) await syncTopUpRuleWithPack(ctx, rule, Date.now());
  },
});
