import { v } from "convex/values";
import { operatorMutation, operatorQuery, signedInQuery } from "./lib/functions";
import { listFeatures, saveFeature } from "./model/catalog/features";
import { deletePlan, listPlans, planArgs, planValidator, savePlan } from "./model/catalog/plans";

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
  args: planArgs,
  returns: v.object({ plan: planValidator }),
  handler: async (ctx, change) => ({ plan: await savePlan(ctx, change, ctx.actor, Date.now()) }),
});

export const removePlan = operatorMutation({
  args: { key: v.string() },
  returns: v.null(),
  handler: async (ctx, { key }) => {
    await deletePlan(ctx, key, ctx.actor, Date.now());
    return null;
  },
});

export const plans = operatorQuery({
  args: {},
  returns: v.object({ plans: v.array(planValidator) }),
  handler: async (ctx) => ({ plans: await listPlans(ctx) }),
});
