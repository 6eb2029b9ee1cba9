import { type Infer, v } from "convex/values";
import { periodOf } from "../../../lib/billing/cycle";
import { isAtProvider } from "../../../lib/billing/provider";
import { isProrated } from "../../../lib/pricing/allowance";
import {
  estimateUpgrade,
  offerId,
  offerPack,
  offerPlan,
  packOfferValidator,
  planOfferValidator,
} from "../../../lib/stripe/offers";
import { followsStripe } from "../../../lib/stripe/settings";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { findSurvivor } from "../../lib/lookups";
import { listFeatures } from "../catalog/features";
import { readHostedPage } from "../catalog/hostedPage";
import { listPacks } from "../catalog/packs";
import { listPlans, type LocalPlan } from "../catalog/plans";
import { viewCustomer } from "../customers/customers";
import { isCycleOfStripe } from "../customers/stripeRules";
import { GateState } from "../gate/state";
import { allowanceAfterMove } from "../terms/allowance";
import { currentSubscriberPrices } from "../terms/history";
import { dormantIdsOf } from "./requests";

/** What the hosted page offers a customer. It calls nothing at Stripe. */

export const offersValidator = v.object({
  plans: v.array(
    planOfferValidator.extend({
      id: v.string(),
      estimatedCharge: v.union(v.string(), v.null()),
      proratedIncluded: v.optional(v.record(v.string(), v.number())),
    }),
  ),
  packs: v.array(packOfferValidator.extend({ id: v.string() })),
  featureNames: v.record(v.string(), v.string()),
});
type Offers = Infer<typeof offersValidator>;

export async function requireShopper(ctx: QueryCtx, accountId: string): Promise<Doc<"accounts">> {
  const account = await findSurvivor(ctx, accountId);
  return account?.deletedAtMs === null ? account : refuse("forbidden", "This customer was deleted");
}

export async function listOffers(ctx: QueryCtx, account: Doc<"accounts">, nowMs: number): Promise<Offers> {
  const offers: Offers = { plans: [], packs: [], featureNames: {} };
  if (!followsStripe(process.env) || account.externalId === undefined || isAtProvider(account)) return offers;
  const state = new GateState(ctx, account, nowMs);
  // No purchase would unblock these.
  if (account.overdueSinceMs !== null || (await state.rate()).limitPerMinute === 0) return offers;

  const [forSale, plans, customer] = [
    await readHostedPage(ctx),
    await listPlans(ctx),
    await viewCustomer(ctx, account, nowMs),
  ];
  const currentPlan = plans.find(({ key }) => key === customer.plan) ?? null;
  const shopper = {
    customer,
    currentPlan,
    subscriber: await currentSubscriberPrices(state),
    dormantIds: await dormantIdsOf(ctx, account, plans),
  };
  for (const plan of plans) {
    const offer = forSale.plans.includes(plan.key) ? offerPlan(shopper, plan) : null;
    // An upgrade is estimated from the cycle, and Stripe prorates it by the subscription's period.
    if (offer === null || (offer.isSubscriptionChange && !isCycleOfStripe(account))) continue;
    const estimatedCharge = offer.isSubscriptionChange
      ? estimateUpgrade(shopper, offer, periodOf(account, state.cycle), nowMs)
      : null;
    // Checkout charges the whole fee, which buys all included units.
    const proratedIncluded =
      offer.isSubscriptionChange && isProrated(plan) ? await includedAfterMove(state, plan) : undefined;
    offers.plans.push({ ...offer, id: await offerId(shopper, offer), estimatedCharge, proratedIncluded });
  }
  for (const pack of await listPacks(ctx)) {
    const offer = forSale.packs.includes(pack.key) ? offerPack(shopper, pack) : null;
    if (offer !== null) offers.packs.push({ pack, id: await offerId(shopper, offer) });
  }
  offers.plans.sort((a, b) => Number(a.monthlyAmount) - Number(b.monthlyAmount));
  offers.packs.sort((a, b) => Number(a.pack.amount) - Number(b.pack.amount));

  const named = new Set([
    ...offers.plans.flatMap(({ plan }) => [
      ...Object.keys({ ...plan.limits, ...plan.prices }),
      ...(plan.caps ?? []).map(({ feature }) => feature),
    ]),
    ...offers.packs.map(({ pack }) => pack.feature),
  ]);
  for (const { key, name } of await listFeatures(ctx)) if (named.has(key)) offers.featureNames[key] = name;
  return offers;
}

async function includedAfterMove(state: GateState, plan: LocalPlan): Promise<Record<string, number>> {
  const units: Record<string, number> = {};
  for (const feature of Object.keys({ ...plan.included, ...plan.includedPerSeat }))
    units[feature] = (await allowanceAfterMove(state, feature, { planKey: plan.key, terms: plan })) ?? 0;
  return units;
}
