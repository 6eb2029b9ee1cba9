import { type Infer, v } from "convex/values";
import { operatorMutation, operatorQuery, refuse, signedInQuery } from "./lib/functions";
import { listFeatures, saveFeature } from "./model/catalog/features";
import { patchPlan, planPatchArgs } from "./model/catalog/planPatch";
import {
  deletePlan,
  listPlans,
  planArgs,
  planValidator,
  savedPlanValidator,
  savePlan,
} from "./model/catalog/plans";
import { listSentFeatures, setEventName } from "./model/stripe/eventNames";
import type { QueryCtx } from "./_generated/server";

/** Features and local plans. */

const featureValidator = v.object({ key: v.string(), name: v.string() });

const configuredValidator = v.object({ ...featureValidator.fields, stripeEventName: v.optional(v.string()) });

async function configuredFeatures(ctx: Pick<QueryCtx, "db">): Promise<Infer<typeof configuredValidator>[]> {
  const sent = await listSentFeatures(ctx);
  return (await listFeatures(ctx)).map((feature) => ({
    ...feature,
    ...sent.find(({ key }) => key === feature.key),
  }));
}

/** An omitted field stays as it is. */
export const putFeature = operatorMutation({
  args: {
    key: v.string(),
    name: v.optional(v.string()),
    stripeEventName: v.optional(v.union(v.string(), v.null())),
  },
  returns: v.object({ feature: configuredValidator }),
  handler: async (ctx, { key, stripeEventName, ...change }) => {
    const known = (await configuredFeatures(ctx)).find((feature) => feature.key === key);
    const name = change.name ?? known?.name ?? refuse("invalid", "name is required for a new feature");
    await saveFeature(ctx, { key, name }, ctx.actor, Date.now());
    if (stripeEventName === undefined) return { feature: { ...known, key, name } };
    await setEventName(ctx, key, stripeEventName, ctx.actor, Date.now());
    return { feature: { key, name, stripeEventName: stripeEventName ?? undefined } };
  },
});

export const features = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.object({ features: v.array(configuredValidator) }),
  handler: async (ctx) => ({ features: await configuredFeatures(ctx) }),
});

/** For labels and filters on any screen. */
export const featureNames = signedInQuery({
  args: {},
  returns: v.array(featureValidator),
  handler: (ctx) => listFeatures(ctx),
});

export const putPlan = operatorMutation({
  args: planArgs,
  returns: savedPlanValidator,
  handler: (ctx, change) => savePlan(ctx, change, ctx.actor, Date.now()),
});

export const updatePlan = operatorMutation({
  args: planPatchArgs,
  returns: savedPlanValidator,
  handler: (ctx, patch) => patchPlan(ctx, patch, ctx.actor, Date.now()),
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
  allowReadOnly: true,
  args: {},
  returns: v.object({ plans: v.array(planValidator) }),
  handler: async (ctx) => ({ plans: await listPlans(ctx) }),
});
