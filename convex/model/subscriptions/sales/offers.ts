import { type Infer, v } from "convex/values";
import { displayValidator } from "../../../../lib/rules/billing/display";
import { roundAmount } from "../../../../lib/rules/billing/money";
import { isProrated } from "../../../../lib/rules/pricing/allowance";
import { topUpTriggerValidator } from "../../../../lib/providers/stripe/auto-top-up";
import {
  switchesBillingInterval,
  sortPlansForDisplay,
  offerId,
  offerPack,
  offerPlan,
  packOfferValidator,
  planOfferValidator,
  type Shopper,
} from "../../../../lib/providers/stripe/offers";
import type { Doc } from "../../../_generated/dataModel";
import type { QueryCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { findAccountFollowingMerge } from "../../../lib/lookups";
import { listFeatures } from "../../catalog/features";
import { readHostedPage } from "../../catalog/hostedPage";
import { listPacks } from "../../catalog/packs";
import { listPlans, type LocalPlan } from "../../catalog/plans";
import { isCycleAlignedWithStripe } from "../../customers/stripeRules";
import { GateState } from "../../gate/state";
import { listFeaturesSentToStripe } from "../../stripe/eventNames";
import { needsStripePriceSync } from "../../stripe/prices";
import { allowanceAfterPlanChange } from "../../pricing/allowance";
import { estimateChange, scheduledStartOf, unbilledUsageOf } from "../changes/quotes";
import { readPurchaseEligibility } from "./buyer";

/** The plans and packs that the hosted page offers a customer. Listing them makes no request to Stripe. */

export const offersValidator = v.object({
  plans: v.array(
    planOfferValidator.extend({
      id: v.string(),
      estimatedCharge: v.union(v.string(), v.null()),
      wouldStartAt: v.optional(v.string()),
      unbilledUsage: v.optional(v.union(v.string(), v.null())),
      proratedIncluded: v.optional(v.record(v.string(), v.number())),
    }),
  ),
  packs: v.array(packOfferValidator.extend({ id: v.string() })),
  featureNames: v.record(v.string(), v.string()),
  featureDisplays: v.optional(v.record(v.string(), displayValidator)),
  allowsAutoTopUp: v.optional(v.literal(true)),
});
type Offers = Infer<typeof offersValidator>;

export async function requireUndeletedAccount(ctx: QueryCtx, accountId: string): Promise<Doc<"accounts">> {
  const account = await findAccountFollowingMerge(ctx, accountId);
  return account?.deletedAtMs === null ? account : refuse("forbidden", "This customer was deleted");
}

export async function listOffers(ctx: QueryCtx, account: Doc<"accounts">, nowMs: number): Promise<Offers> {
  const offers: Offers = { plans: [], packs: [], featureNames: {} };
  if (account.externalId === undefined) return offers;
  const [state, plans] = [new GateState(ctx, account, nowMs), await listPlans(ctx)];
  const shopper = await readPurchaseEligibility(ctx, state, plans);
  if (shopper.obstacle !== null) return offers;

  const forSale = await readHostedPage(ctx);
  const sentFeatures = await listFeaturesSentToStripe(ctx);
  for (const plan of sortPlansForDisplay(plans, shopper.customer.seats)) {
    const offer = offerPlan(shopper, plan);
    // Offering the current plan undoes a scheduled change. Offer that only if the scheduled plan is for sale on this
    // page, so that the page undoes only changes that it could have made.
    const sold = offer?.isCurrent ? shopper.customer.nextPlan?.plan : plan.key;
    if (offer === null || !forSale.plans.includes(sold ?? "")) continue;
    if (offer.isCurrent) {
      const estimatedCharge = roundAmount("0", offer.plan.currency);
      offers.plans.push({ ...offer, id: await offerId(shopper, offer), estimatedCharge });
      continue;
    }
    // Offer an upgrade only if the customer's cycle matches the subscription's period. The estimate uses the cycle, but
    // Stripe prorates by the period.
    if (offer.isSubscriptionChange && !isCycleAlignedWithStripe(account)) continue;
    if (await needsStripePriceSync(ctx, plan, sentFeatures)) continue;
    const quote = await quoteUpgrade(state, shopper, plan, offer.monthlyAmount);
    offers.plans.push({ ...offer, id: await offerId(shopper, offer), ...quote });
  }
  for (const pack of await listPacks(ctx)) {
    const offer = forSale.packs.includes(pack.key) ? offerPack(shopper, pack) : null;
    if (offer !== null) offers.packs.push({ pack, id: await offerId(shopper, offer) });
  }
  offers.allowsAutoTopUp = forSale.offersAutoTopUp;
  offers.packs.sort((a, b) => Number(a.pack.amount) - Number(b.pack.amount));

  const named = new Set([
    ...offers.plans.flatMap(({ plan }) => [
      ...Object.keys({ ...plan.limits, ...plan.prices }),
      ...(plan.caps ?? []).map(({ feature }) => feature),
    ]),
    ...offers.packs.map(({ pack }) => pack.feature),
  ]);
  for (const { key, name, display } of await listFeatures(ctx)) {
    if (!named.has(key)) continue;
    offers.featureNames[key] = name;
    if (display) offers.featureDisplays = { ...offers.featureDisplays, [key]: display };
  }
  return offers;
}

/**
 * Estimates what a subscriber would pay and get for the rest of its period after an upgrade. A customer without a
 * subscription gets no estimate, because Checkout charges the whole fee and gives all included units.
 */
export async function quoteUpgrade(
  state: GateState,
  shopper: Shopper,
  plan: LocalPlan,
  monthlyAmount: string,
): Promise<
  Pick<Offers["plans"][number], "estimatedCharge" | "wouldStartAt" | "unbilledUsage" | "proratedIncluded">
> {
  const { currency } = plan;
  const { subscription } = shopper.customer;
  if (currency === undefined || subscription === undefined) return { estimatedCharge: null };
  if (subscription.status === "trialing") return { estimatedCharge: roundAmount("0", currency) };
  if (switchesBillingInterval(shopper, plan))
    return { estimatedCharge: roundAmount("0", currency), wouldStartAt: scheduledStartOf(state, shopper) };
  return {
    estimatedCharge: estimateChange(state, shopper, { currency, monthlyAmount }, state.nowMs),
    unbilledUsage: await unbilledUsageOf(state, currency),
    proratedIncluded: isProrated(plan) ? await includedAfterMove(state, plan) : undefined,
  };
}

async function includedAfterMove(state: GateState, plan: LocalPlan): Promise<Record<string, number>> {
  const units: Record<string, number> = {};
  for (const feature of Object.keys({ ...plan.included, ...plan.includedPerSeat }))
    units[feature] =
      (await allowanceAfterPlanChange(state, feature, { planKey: plan.key, terms: plan })) ?? 0;
  return units;
}

export const purchaseRequestValidator = v.object({
  accountId: v.string(),
  offerId: v.string(),
  key: v.string(),
  autoTopUp: v.optional(topUpTriggerValidator),
  successUrl: v.string(),
  cancelUrl: v.string(),
});
