import { type Infer, v } from "convex/values";
import type { Stripe } from "stripe";
import { requireOkResponse, listActiveMeters } from "../../../../lib/providers/stripe/client";
import { readPrice } from "../../../../lib/providers/stripe/price-reads";
import { matchPrices, syncPrice, syncProductName } from "../../../../lib/providers/stripe/prices";
import { usesStripeSubscriptions, stripeMode } from "../../../../lib/providers/stripe/settings";
import { internal } from "../../../_generated/api";
import type { ActionCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { STRIPE_PRICES_MAX } from "../../catalog/planChecks";
import { prorationWarnings, warningValidator } from "../../catalog/planWarnings";
import { storeNewPrices } from "../../stripe/prices";
import { findUnusedPrices } from "./oldPrices";

export const syncResultValidator = v.object({
  /** The event names of the meters that were created. */
  meters: v.array(v.string()),
  prices: v.array(
    v.object({
      feature: v.union(v.string(), v.null()),
      priceId: v.union(v.string(), v.null()),
      action: v.union(v.literal("none"), v.literal("link"), v.literal("create")),
      renamedTo: v.optional(v.string()),
      replaces: v.optional(v.object({ priceId: v.string(), subscribers: v.number() })),
    }),
  ),
  warnings: v.array(warningValidator),
});
export type SyncResult = Infer<typeof syncResultValidator>;

/**
 * Creates the Stripe objects needed to charge a plan's fee and prices. A retry after a failure reuses those that were
 * already created. Unless it is a dry run, call it under the sync lease.
 */
export async function syncPlan(
  ctx: ActionCtx & { readonly actor: string },
  stripe: Stripe,
  key: string,
  isDryRun: boolean,
): Promise<SyncResult> {
  const { catalog, saveSynced } = internal.model.subscriptions.sales.buyer;
  const { plans, features: configured } = await ctx.runQuery(catalog, {});
  const plan =
    plans.find((each) => each.key === key) ?? refuse("not_found", `No such plan: ${JSON.stringify(key)}`);
  const features = configured.map((each) => ({
    ...each,
    stripeEventName: each.stripeEventName ?? `holdfast_${each.key}`,
  }));
  const quantities = configured.flatMap((each) => (each.kind === "quantity" ? each.key : []));
  const synced: SyncResult = { meters: [], prices: [], warnings: prorationWarnings(plan, quantities) };
  const needed = await matchPrices(stripe, plan, features, await listActiveMeters(stripe));
  const sent = features.filter((each) => needed.some(({ feature }) => feature === each));
  for (const wanted of needed) {
    const feature = sent.find((each) => each === wanted.feature);
    let { meterId } = wanted;
    if (feature !== undefined && meterId === undefined) {
      const meter = { display_name: feature.name, event_name: feature.stripeEventName };
      synced.meters.push(meter.event_name);
      if (!isDryRun)
        ({ id: meterId } = await requireOkResponse(
          stripe.billing.meters.create({ ...meter, default_aggregation: { formula: "sum" } }),
        ));
    }
    synced.prices.push({
      feature: feature?.key ?? null,
      renamedTo: await syncProductName(stripe, plan, wanted.feature, isDryRun),
      ...(await syncPrice(stripe, plan, { ...wanted, meterId }, isDryRun)),
    });
  }
  if (isDryRun) return synced;
  const priceIds = synced.prices.flatMap(({ priceId }) => priceId ?? []);
  // Store the prices, so that offers can detect a later plan edit without calling Stripe.
  await storeNewPrices(ctx, priceIds, (id) => readPrice(stripe, id));
  const saved = {
    plan,
    priceIds,
    features: sent.map((each) => ({ key: each.key, stripeEventName: each.stripeEventName })),
    actor: ctx.actor,
  };
  // The search for unused prices can fail in any of its many calls, so it comes first only if the plan is full.
  const isFull = new Set([...(plan.stripePriceIds ?? []), ...priceIds]).size > STRIPE_PRICES_MAX;
  const findUnused = (): Promise<string[]> => findUnusedPrices(ctx, stripe, plan, priceIds);
  await ctx.runMutation(saveSynced, { ...saved, unusedIds: isFull ? await findUnused() : [] });
  const hasNewPrices = synced.prices.some(({ action }) => action !== "none");
  if (hasNewPrices && usesStripeSubscriptions(process.env) && stripeMode(process.env) === "live")
    await ctx.scheduler.runAfter(0, internal.billing.stripeEvents.checkLinkModes, {});
  const unusedIds = isFull ? [] : await findUnused();
  if (unusedIds.length > 0) await ctx.runMutation(saveSynced, { ...saved, unusedIds });
  return synced;
}
