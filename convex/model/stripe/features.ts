import { type Infer, type ObjectType, v } from "convex/values";
import { displayValidator } from "../../../lib/rules/billing/display";
import { type Feature, FEATURE_KINDS } from "../../../lib/rules/billing/features";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { allFeatures, saveFeature } from "../catalog/features";
import { listFeaturesSentToStripe, setEventName } from "./eventNames";

/** Features as operators configure them, which includes their Stripe event names. */

export const featureValidator = v.object({
  key: v.string(),
  name: v.string(),
  display: v.optional(displayValidator),
});

export const configuredFeatureValidator = v.object({
  ...featureValidator.fields,
  kind: v.optional(v.literal("quantity")),
  stripeEventName: v.optional(v.string()),
});
type ConfiguredFeature = Infer<typeof configuredFeatureValidator>;

export const featureArgs = {
  key: v.string(),
  name: v.optional(v.string()),
  kind: v.optional(v.union(...FEATURE_KINDS.map((kind) => v.literal(kind)))),
  display: v.optional(v.union(displayValidator, v.null())),
  stripeEventName: v.optional(v.union(v.string(), v.null())),
};

export async function configuredFeatures(ctx: Pick<QueryCtx, "db">): Promise<ConfiguredFeature[]> {
  const sent = await listFeaturesSentToStripe(ctx);
  return (await allFeatures(ctx)).map((feature) => ({
    ...feature,
    ...sent.find(({ key }) => key === feature.key),
  }));
}

/** Creates or updates a feature. An omitted field stays as it is. */
export async function configureFeature(
  ctx: MutationCtx,
  { key, stripeEventName, ...change }: ObjectType<typeof featureArgs>,
  actor: string,
  nowMs: number,
): Promise<ConfiguredFeature> {
  const known = (await configuredFeatures(ctx)).find((feature) => feature.key === key);
  const name =
    change.name ??
    known?.name ??
    (change.kind ? key : refuse("invalid", "name is required for a new feature"));
  const display = change.display === undefined ? known?.display : change.display;
  const feature: Feature = {
    key,
    name,
    ...((change.kind ?? known?.kind) === "quantity" && { kind: "quantity" }),
    ...(display && { display }),
  };
  await saveFeature(ctx, feature, actor, nowMs);
  if (stripeEventName === undefined) return { ...feature, stripeEventName: known?.stripeEventName };
  if (feature.kind === "quantity" && stripeEventName !== null)
    refuse(
      "invalid",
      `The feature ${JSON.stringify(key)} is a quantity, so it has no usage to send to Stripe`,
    );
  await setEventName(ctx, key, stripeEventName, actor, nowMs);
  return { ...feature, stripeEventName: stripeEventName ?? undefined };
}
