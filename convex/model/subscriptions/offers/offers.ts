import { type Infer, type ObjectType, v } from "convex/values";
import { chargesNothing } from "../../../../lib/providers/stripe/phase";
import { displayValidator } from "../../../../lib/rules/billing/display";
import { roundAmount, toScaled } from "../../../../lib/rules/billing/money";
import { isProrated } from "../../../../lib/rules/pricing/allowance";
import { feeFor } from "../../../../lib/rules/pricing/fees";
import { subscribedFee } from "../../../../lib/rules/pricing/subscriber";
import { periodAt } from "../../../../lib/rules/pricing/timeline";
import { UNPAID_SEATS_MAX, seatRangeOf } from "../../../../lib/rules/subscriptions/members";
import { DAY_MS } from "../../../../lib/shared/durations";
import { topUpTriggerValidator } from "../../../../lib/providers/stripe/auto-top-up";
import {
  type Asked,
  offerId,
  offerPack,
  offerPlan,
  offerSeats,
  packOfferValidator,
  type PlanOffer,
  planOfferValidator,
  sortPlansForDisplay,
} from "../../../../lib/providers/stripe/offers";
import {
  asBought,
  customerMonthlyFee,
  loweredMemberLimits,
  memberMisfitOf,
  type Shopper,
  switchesBillingInterval,
  wholeFeeOf,
} from "../../../../lib/providers/stripe/shopper";
import { formatAmount } from "../../../../lib/shared/unit-text";
import type { Doc } from "../../../_generated/dataModel";
import type { QueryCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { findStripeReadState, findAccountFollowingMerge } from "../../../lib/lookups";
import { allFeatures, quantityFeatures } from "../../catalog/features";
import { readHostedPage } from "../../catalog/hostedPage";
import { listPacks } from "../../catalog/packs";
import { listPlansAndAddOns, type LocalPlan } from "../../catalog/plans";
import { isCycleAlignedWithStripe } from "../../customers/stripeRules";
import { GateState } from "../../gate/state";
import { listFeaturesSentToStripe } from "../../stripe/eventNames";
import { needsStripePriceSync } from "../../stripe/prices";
import { allowanceAfterPlanChange } from "../../pricing/allowance";
import { termsTimeline } from "../../pricing/history";
import { estimateChange, scheduledStartOf, unbilledUsageOf } from "../changes/quotes";
import { findScheduledPrices } from "../changes/scheduledPrices";
import { PORTAL } from "../readState";
import { readPurchaseEligibility } from "../sales/buyer";

/** The plans and packs that the hosted page offers a customer. Listing them makes no request to Stripe. */

const quotedValidator = planOfferValidator.extend({
  id: v.string(),
  estimatedCharge: v.union(v.string(), v.null()),
  wouldStartAt: v.optional(v.string()),
  unbilledUsage: v.optional(v.union(v.string(), v.null())),
  memberLimits: v.optional(v.array(v.object({ name: v.string(), limit: v.number() }))),
  proratedIncluded: v.optional(v.record(v.string(), v.number())),
});

type Quoted = Infer<typeof quotedValidator>;

export const askedArgs = { seats: v.optional(v.number()), allowBilling: v.optional(v.boolean()) };

export const offersValidator = v.object({
  plans: v.array(quotedValidator),
  seatChange: v.optional(
    quotedValidator.extend({ nextPrice: v.optional(v.object({ amount: v.string(), atMs: v.number() })) }),
  ),
  packs: v.array(packOfferValidator.extend({ id: v.string() })),
  featureNames: v.record(v.string(), v.string()),
  quantities: v.optional(v.array(v.string())),
  featureDisplays: v.optional(v.record(v.string(), displayValidator)),
  allowsAutoTopUp: v.optional(v.literal(true)),
});
type Offers = Infer<typeof offersValidator>;

export async function requireUndeletedAccount(ctx: QueryCtx, accountId: string): Promise<Doc<"accounts">> {
  const account = await findAccountFollowingMerge(ctx, accountId);
  return account?.deletedAtMs === null ? account : refuse("forbidden", "This customer was deleted");
}

/** Whoever may cancel may also pay less. */
export async function askedOf(
  ctx: QueryCtx,
  { seats, allowBilling }: ObjectType<typeof askedArgs>,
): Promise<Asked> {
  return { seats, mayLower: allowBilling && !(await findStripeReadState(ctx, PORTAL))?.isCancellationOff };
}

export async function listOffers(
  ctx: QueryCtx,
  account: Doc<"accounts">,
  nowMs: number,
  asked: Asked = {},
): Promise<Offers> {
  const offers: Offers = { plans: [], packs: [], featureNames: {} };
  if (account.externalId === undefined) return offers;
  const [state, catalog] = [new GateState(ctx, account, nowMs), await listPlansAndAddOns(ctx)];
  const plans = catalog.filter(({ isAddOn }) => !isAddOn);
  const shopper = await readPurchaseEligibility(ctx, state, plans);
  if (shopper.obstacle !== null) return offers;

  const forSale = await readHostedPage(ctx);
  const sentFeatures = await listFeaturesSentToStripe(ctx);
  const { currentPlan } = shopper;
  const seatOffer =
    forSale.plans.length > 0 && isCycleAlignedWithStripe(account) && offerSeats(shopper, asked);
  const quoted = (offer: PlanOffer, plan: LocalPlan): Promise<Quoted> =>
    quoteOffer(state, shopper, offer, { plan, catalog });
  if (seatOffer && currentPlan)
    offers.seatChange = {
      ...(await quoted(seatOffer, asBought(shopper, currentPlan))),
      nextPrice: await nextPriceOf(state, seatOffer.seats),
    };
  for (const plan of sortPlansForDisplay(plans, shopper.customer.seats)) {
    const offer = offerPlan(shopper, plan, asked);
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
    offers.plans.push(await quoted(offer, plan));
  }
  for (const pack of await listPacks(ctx)) {
    const offer = forSale.packs.includes(pack.key) ? offerPack(shopper, pack) : null;
    if (offer !== null) offers.packs.push({ pack, id: await offerId(shopper, offer) });
  }
  offers.allowsAutoTopUp = forSale.offersAutoTopUp;
  offers.packs.sort((a, b) => Number(a.pack.amount) - Number(b.pack.amount));

  const named = new Set([
    ...offers.plans
      .concat(offers.seatChange ?? [])
      .flatMap(({ plan }) => [
        ...Object.keys({ ...plan.limits, ...plan.prices }),
        ...(plan.caps ?? []).map(({ feature }) => feature),
      ]),
    ...offers.packs.map(({ pack }) => pack.feature),
  ]);
  for (const { key, name, display, kind } of await allFeatures(ctx)) {
    if (!named.has(key)) continue;
    if (kind === "quantity") offers.quantities = [...(offers.quantities ?? []), key];
    offers.featureNames[key] = name;
    if (display) offers.featureDisplays = { ...offers.featureDisplays, [key]: display };
  }
  return offers;
}

/** Adds what the offer costs now, when it starts, and why it cannot be bought. */
async function quoteOffer(
  state: GateState,
  shopper: Shopper,
  offer: PlanOffer,
  { plan, catalog }: { plan: LocalPlan; catalog: readonly LocalPlan[] },
): Promise<Quoted> {
  const { currentPlan, customer } = shopper;
  const isLower =
    offer.isSubscriptionChange &&
    !offer.endsTrial &&
    toScaled(offer.monthlyAmount) < customerMonthlyFee(shopper);
  const waits = isLower || (switchesBillingInterval(shopper, plan) && !offer.endsTrial);
  const most = Math.max(customer.seats, await mostSeatsOf(state, shopper, plan, waits));
  const unavailable =
    offer.seats > most
      ? `This page can sell you at most ${formatAmount(most, "seats")}. Contact the seller for more`
      : (offer.unavailable ?? memberMisfitOf(shopper, plan, offer.seats, catalog, customer.nextPlan?.addOns));
  const quote = isLower
    ? {
        estimatedCharge: roundAmount("0", offer.plan.currency),
        wouldStartAt: scheduledStartOf(state, shopper),
      }
    : await quoteUpgrade(state, shopper, plan, offer.monthlyAmount);
  if (offer.endsTrial) quote.estimatedCharge = wholeFeeOf(offer.plan, offer.seats);
  // The prorated units are those of another plan with the present seats.
  const units = (plan.key === currentPlan?.key || offer.seats !== customer.seats) && {
    proratedIncluded: undefined,
  };
  // Added seats bring the units of the plan's version in force, and not those of an edit that waits.
  const { includedPerSeat } = (plan.key === currentPlan?.key && !waits && (await state.plan())) || offer.plan;
  const shown = { ...offer, plan: { ...offer.plan, includedPerSeat } };
  const lowered = waits ? loweredMemberLimits(shopper, plan, offer.seats, catalog) : [];
  const memberLimits = lowered.length > 0 ? lowered : undefined;
  return { ...shown, id: await offerId(shopper, offer), ...quote, ...units, memberLimits, unavailable };
}

/** The fee for these seats after a scheduled price move. */
async function nextPriceOf(
  state: GateState,
  seats: number,
): Promise<{ amount: string; atMs: number } | undefined> {
  const move = await findScheduledPrices(state);
  const fee = subscribedFee(move?.prices);
  return move && fee && { amount: feeFor({ terms: { fee }, seats }), atMs: move.atMs };
}

/** Seats that are added at a renewal or just before it cost almost nothing now, and bring their units even if it fails. */
async function mostSeatsOf(
  state: GateState,
  shopper: Shopper,
  plan: LocalPlan,
  waits: boolean,
): Promise<number> {
  const { fewest, most } = seatRangeOf(shopper.held ?? [], plan);
  if (waits) return Math.min(most, Math.max(fewest, shopper.customer.seats + UNPAID_SEATS_MAX));
  const lastDayMs = shopper.customer.subscription && Date.parse(scheduledStartOf(state, shopper)) - DAY_MS;
  if (lastDayMs === undefined || state.nowMs < lastDayMs) return most;
  const { seats } = periodAt(await termsTimeline(state, state.cycle), lastDayMs);
  return Math.min(most, seats + UNPAID_SEATS_MAX);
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
  if (chargesNothing(subscription)) return { estimatedCharge: roundAmount("0", currency) };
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
  const quantities = await quantityFeatures(state.ctx);
  for (const feature of Object.keys({ ...plan.included, ...plan.includedPerSeat }))
    if (!quantities.includes(feature))
      units[feature] =
        (await allowanceAfterPlanChange(state, feature, { planKey: plan.key, terms: plan })) ?? 0;
  return units;
}

export const purchaseRequestValidator = v.object({
  accountId: v.string(),
  offerId: v.string(),
  key: v.string(),
  ...askedArgs,
  autoTopUp: v.optional(topUpTriggerValidator),
  successUrl: v.string(),
  cancelUrl: v.string(),
});
