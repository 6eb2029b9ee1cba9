import { v } from "convex/values";
import { operatorMutation, operatorQuery, signedInQuery } from "./lib/functions";
import { listFeatures, saveFeature } from "./model/catalog/features";
import { listPlans, planValidator, savePlan } from "./model/catalog/plans";

/** Features and local plans. */

const featureValidator = v.object({ key: v.string(), name: v.string() });

export const putFeature = operatorMutation({
  args: featureValidator.fields,
  returns: v.object({ feature: featureValidator }),
  handler: async (ctx, feature) => {
    await saveFeature(ctx, feature, ctx.actor, Date.now());
    return { feature };
  },
});

export const features = operatorQuery({
  args: {},
  returns: v.object({ features: v.array(featureValidator) }),
  handler: async (ctx) => ({ features: await listFeatures(ctx) }),
});

/** For labels and filters on any screen. */
export const featureNames = signedInQuery({
  args: {},
  returns: v.array(featureValidator),
  handler: (ctx) => listFeatures(ctx),
});

export const putPlan = operatorMutation({
  args: planValidator.fields,
  returns: v.object({ plan: planValidator }),
  handler: async (ctx, plan) => {
    await savePlan(ctx, plan, ctx.actor, Date.now());
    return { plan };
  },
});

export const plans = operatorQuery({
  args: {},
  returns: v.object({ plans: v.array(planValidator) }),
  handler: async (ctx) => ({ plans: await listPlans(ctx) }),
});
