import { type Infer, type ObjectType, v } from "convex/values";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { listFeatures, saveFeature } from "../catalog/features";
import { listSentFeatures, setEventName } from "./eventNames";

/** Features as operators configure them, which includes their Stripe event names. */

export const featureValidator = v.object({ key: v.string(), name: v.string() });

export const configuredValidator = v.object({
  ...featureValidator.fields,
  stripeEventName: v.optional(v.string()),
});
type ConfiguredFeature = Infer<typeof configuredValidator>;

export const featureArgs = {
  key: v.string(),
  name: v.optional(v.string()),
  stripeEventName: v.optional(v.union(v.string(), v.null())),
};

export async function configuredFeatures(ctx: Pick<QueryCtx, "db">): Promise<ConfiguredFeature[]> {
  const sent = await listSentFeatures(ctx);
  return (await listFeatures(ctx)).map((feature) => ({
    ...feature,
    ...sent.find(({ key }) => key === feature.key),
  }));
}

/** An omitted field stays as it is. */
export async function configureFeature(
  ctx: MutationCtx,
  { key, stripeEventName, ...change }: ObjectType<typeof featureArgs>,
  actor: string,
  nowMs: number,
): Promise<ConfiguredFeature> {
  const known = (await configuredFeatures(ctx)).find((feature) => feature.key === key);
  const name = change.name ?? known?.name ?? refuse("invalid", "name is required for a new feature");
  await saveFeature(ctx, { key, name }, actor, nowMs);
  if (stripeEventName === undefined) return { ...known, key, name };
  await setEventName(ctx, key, stripeEventName, actor, nowMs);
  return { key, name, stripeEventName: stripeEventName ?? undefined };
}
