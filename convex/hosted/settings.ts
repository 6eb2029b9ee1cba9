import { v } from "convex/values";
import { hostedPageValidator } from "../../lib/rules/dashboard/hosted-page";
import { operatorMutation, operatorQuery } from "../lib/functions";
import { readHostedPage, saveHostedPage } from "../model/catalog/hostedPage";
import { requirePack } from "../model/catalog/packs";
import { requirePlan } from "../model/catalog/plans";

export const experimental_reuseContext = true;

export const get = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: hostedPageValidator,
  handler: (ctx) => readHostedPage(ctx),
});

export const put = operatorMutation({
  args: hostedPageValidator.fields,
  returns: v.null(),
  handler: async (ctx, page) => {
    const [plans, packs] = [[...new Set(page.plans)], [...new Set(page.packs)]];
    for (const key of plans) await requirePlan(ctx, key);
    for (const key of packs) await requirePack(ctx, key);
    await saveHostedPage(ctx, { ...page, plans, packs }, ctx.actor, Date.now());
    return null;
  },
});
