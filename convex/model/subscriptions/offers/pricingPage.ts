import { type Infer, type ObjectType, v } from "convex/values";
import { fromScaled } from "../../../../lib/rules/billing/money";
import { yearlyFee } from "../../../../lib/rules/pricing/fees";
import { unitLookup } from "../../../../lib/rules/billing/features";
import {
  type PurchaseContext,
  PURCHASE_OBSTACLE_TEXTS,
  classifyPlanChoice,
  defaultSeatsFor,
  type PurchaseAction,
  decidePackPurchase,
  decidePlanPurchase,
} from "../../../../lib/providers/stripe/attach";
import { packText, planText } from "../../../../lib/providers/stripe/offer-text";
import {
  memberMisfitOf,
  scaledMonthlyFee,
  switchesBillingInterval,
  trialDaysFor,
  wholeFeeOf,
  withCustomerTerms,
} from "../../../../lib/providers/stripe/shopper";
import { sortPlansForDisplay, shownPlan } from "../../../../lib/providers/stripe/offers";
import { packValidator } from "../../../../lib/providers/stripe/packs";
import { usesStripeSubscriptions } from "../../../../lib/providers/stripe/settings";
import type { QueryCtx } from "../../../_generated/server";
import { findAccountByExternalId } from "../../../lib/lookups";
import { allFeatures } from "../../catalog/features";
import { readHostedPage } from "../../catalog/hostedPage";
import { requirePack } from "../../catalog/packs";
import { listPlansAndAddOns, requirePlan } from "../../catalog/plans";
import { GateState } from "../../gate/state";
import { listFeaturesSentToStripe } from "../../stripe/eventNames";
import { needsStripePriceSync } from "../../stripe/prices";
import { withExhaustion } from "../../usage/exhaustion";
import { featureUsage } from "../../usage/featureUsage";
import { addOnOfferValidator, listAddOnOffers } from "./addOnOffers";
import { quoteUpgrade } from "./offers";
import { scheduledStartOf } from "../changes/quotes";
import { readPurchaseEligibility } from "../sales/buyer";

/**
 * The offers for a seller's own pricing page. Unlike the hosted page, this also lists the customer's current plan and
 * the offers that the customer cannot choose.
 */

const keys = v.optional(v.array(v.string()));
export const pricingPageArgs = {
  externalId: v.optional(v.string()),
  plans: keys,
  packs: keys,
  seats: v.optional(v.number()),
  trialDays: v.optional(v.number()),
  endTrial: v.optional(v.boolean()),
};

const nullableString = v.union(v.string(), v.null());
const unavailable = v.union(v.object({ code: v.string(), message: v.string() }), v.null());
const offerFields = { price: v.string(), terms: v.string(), unavailable };

export const pricingPageValidator = v.object({
  plans: v.array(
    v.object({
      ...offerFields,
      key: v.string(),
      name: v.string(),
      description: nullableString,
      flags: v.record(v.string(), v.boolean()),
      relation: v.union(v.literal("current"), v.literal("upgrade"), v.literal("downgrade")),
      startsAt: nullableString,
      seats: v.number(),
      currency: nullableString,
      monthlyAmount: v.string(),
      yearlyAmount: nullableString,
      wouldStartAt: nullableString,
      estimatedCharge: nullableString,
      unbilledUsage: nullableString,
      trialDays: v.nullable(v.number()),
    }),
  ),
  addOns: v.array(addOnOfferValidator),
  packs: v.array(packValidator.extend(offerFields)),
});
type PricingPage = Infer<typeof pricingPageValidator>;

function visitor(): PurchaseContext {
  const obstacle = usesStripeSubscriptions(process.env) ? null : "not_for_sale";
  return {
    customer: { seats: 1, limits: {}, nextPlan: null },
    currentPlan: null,
    dormantIds: [],
    pausedIds: [],
    obstacle,
  };
}

const unavailableOf = (step: PurchaseAction): Infer<typeof unavailable> =>
  step.kind === "refuse" ? { code: step.obstacle, message: PURCHASE_OBSTACLE_TEXTS[step.obstacle] } : null;

export async function readPricingPage(
  ctx: QueryCtx,
  wanted: ObjectType<typeof pricingPageArgs>,
  nowMs: number,
): Promise<PricingPage> {
  const [catalog, forSale, features] = [
    await listPlansAndAddOns(ctx),
    await readHostedPage(ctx),
    await allFeatures(ctx),
  ];
  const [plans, addOns] = [
    catalog.filter(({ isAddOn }) => !isAddOn),
    catalog.filter(({ isAddOn }) => isAddOn),
  ];
  const account =
    wanted.externalId === undefined ? null : await findAccountByExternalId(ctx, wanted.externalId);
  const state = account && new GateState(ctx, account, nowMs);
  const known = state && (await readPurchaseEligibility(ctx, state, plans));
  const chooser = known ?? visitor();
  const next = known?.customer.nextPlan;
  const unitOf = unitLookup(features);
  const page: PricingPage = {
    plans: [],
    addOns: state ? await listAddOnOffers(state, addOns) : [],
    packs: [],
  };

  for (const key of new Set(wanted.plans)) await requirePlan(ctx, key);
  const listed = plans.filter(
    ({ key, isDefault }) =>
      wanted.plans?.includes(key) ??
      isDefault ??
      [...forSale.plans, known?.customer.plan, next?.plan].includes(key),
  );
  const sentFeatures = await listFeaturesSentToStripe(ctx);
  const isFreeTime = known?.customer.subscription?.phase === "free_time";
  for (const each of sortPlansForDisplay(listed, chooser.customer.seats)) {
    const seats =
      (scaledMonthlyFee(each, 2) > scaledMonthlyFee(each, 1) ? wanted.seats : undefined) ??
      defaultSeatsFor(chooser, each);
    const misfit = memberMisfitOf(chooser, each, seats, addOns);
    const relation = classifyPlanChoice(chooser, each, seats);
    let step = decidePlanPurchase(chooser, each, seats, wanted);
    // A subscriber that stays on its plan keeps its prices.
    const takesListedPrices =
      step.kind === "checkout" || (step.kind === "change" && each.key !== chooser.currentPlan?.key);
    if (takesListedPrices && (await needsStripePriceSync(ctx, each, sentFeatures)))
      step = { kind: "refuse", obstacle: "not_for_sale" };
    const plan = each.key === chooser.currentPlan?.key ? withCustomerTerms(chooser, each) : each;
    const { key, name, description = null, flags = {}, currency } = plan;
    const monthlyAmount = fromScaled(scaledMonthlyFee(plan, seats));
    const endsTrial = wanted.endTrial && chooser.mayEndTrial;
    const quote =
      state && (endsTrial || relation === "upgrade") && step.kind === "change"
        ? await quoteUpgrade(state, chooser, plan, monthlyAmount)
        : null;
    if (quote && endsTrial) quote.estimatedCharge = wholeFeeOf(plan, seats);
    const waits =
      step.kind === "cancel" ||
      (step.kind === "change" &&
        !chooser.isOnFirstTrial &&
        !endsTrial &&
        (relation === "downgrade" ||
          switchesBillingInterval(chooser, each) ||
          (isFreeTime && relation === "upgrade")));
    page.plans.push({
      key,
      name,
      description,
      flags,
      ...planText(
        {
          plan: { ...shownPlan(chooser, plan), currency },
          seats,
          ...(seats === defaultSeatsFor(chooser, each) && quote),
        },
        unitOf,
      ),
      relation,
      unavailable:
        unavailableOf(step) ?? (misfit ? { code: "too_many_members", message: `${misfit}.` } : null),
      startsAt: next?.plan === key && key !== known?.customer.plan ? next.at : null,
      seats,
      currency: currency ?? null,
      monthlyAmount,
      yearlyAmount: yearlyFee({ terms: plan, seats }) ?? null,
      wouldStartAt: state && waits ? scheduledStartOf(state, chooser) : null,
      estimatedCharge: quote?.estimatedCharge ?? null,
      unbilledUsage: quote?.unbilledUsage ?? null,
      trialDays: step.kind === "checkout" ? (trialDaysFor(chooser, each, wanted) ?? null) : null,
    });
  }
  for (const key of new Set(wanted.packs ?? forSale.packs)) {
    const pack = await requirePack(ctx, key);
    const usage = await state?.once(`offered ${pack.feature}`, async () =>
      withExhaustion(state, await featureUsage(state, pack.feature)),
    );
    page.packs.push({
      ...pack,
      ...packText(pack, unitOf, usage),
      unavailable: unavailableOf(decidePackPurchase(chooser, pack)),
    });
  }
  page.packs.sort((a, b) => Number(a.amount) - Number(b.amount));
  return page;
}
