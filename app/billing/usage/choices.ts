import type { FunctionReturnType } from "convex/server";
import type { api } from "../../../convex/_generated/api";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import { isFreePlan } from "../../../lib/rules/billing/prices.ts";
import { planLimitOf } from "../../../lib/rules/dashboard/blocks.ts";
import type { PortalUsage } from "../../../lib/server/api/subscriptions/portal-routes.ts";
import { getOwnProperty } from "../../../lib/shared/own-value.ts";
import { featureUnit, formatAmount, nameOfUnit, type Unit } from "../../../lib/shared/unit-text.ts";
import {
  type CardText,
  packCardText,
  planCardText,
  unbilledUsageWarning,
} from "../../../lib/providers/stripe/offer-text.ts";
import { formatInstant } from "../../components/ui/format.ts";
import type { TopUpPack } from "./auto-top-up-fields.tsx";
import { consequencesOf, memberLimitsText } from "./consequences.ts";

/* Turns the server's offers into what the page shows. */

/** An offer, with the texts that the page shows for it. */
export interface PurchaseChoice extends CardText {
  readonly id: string;
  /** The plan or pack on offer. Unlike `id`, it stays the same when the terms change. */
  readonly subject: string;
  /** What the customer has once an immediate change is paid. */
  readonly gives?: { readonly plan: string; readonly seats: number };
  readonly verb: string;
  readonly title: string;
  readonly name: string;
  readonly description?: string;
  /** Such as "14-day free trial". */
  readonly trial?: string;
  readonly payment: string;
  /** Undefined if there is nothing to confirm, as with unchanged seats. */
  readonly confirm: string | undefined;
  /** A plan's billing interval, for the monthly/yearly switch. Undefined if the offer is always shown. */
  readonly per?: "month" | "year";
  /** The success message for a plan change that is not an upgrade. */
  readonly changed?: string;
  readonly refill?: TopUpPack;
  readonly seats?: number;
  /** Whether the buyer chooses the seats. */
  readonly hasSeats?: boolean;
  /** Why the offer cannot be bought. */
  readonly unavailable?: string;
  /** What the buyer would not expect, such as a feature that it loses. */
  readonly warnings: readonly string[];
  /** The features of which the offer gives more at once. */
  readonly features: readonly string[];
}

export type Offers = FunctionReturnType<typeof api.hosted.purchases.offers>;

const AT_CHECKOUT = "You pay on the next page, at Stripe. Nothing is charged before that.";

type Action = Pick<PurchaseChoice, "verb" | "title" | "payment" | "confirm" | "changed" | "gives" | "trial">;

function actionOf(offer: Offers["plans"][number]): Action {
  const { plan, estimatedCharge, wouldStartAt, trialDays, trialSeats } = offer;
  if (offer.isCurrent)
    return {
      verb: "Keep",
      title: `Keep ${plan.name}`,
      payment: "This cancels the scheduled change of your plan. Nothing is charged now.",
      confirm: "Keep this plan",
      changed: "The scheduled change was canceled",
    };
  if (trialDays !== undefined) {
    const seats = trialSeats === undefined ? "" : `, for ${formatAmount(trialSeats, "seats")}`;
    return {
      verb: "Start free trial",
      title: `Start a free trial of ${plan.name}`,
      trial: `${trialDays}-day free trial`,
      payment: `You enter a payment method on the next page, at Stripe. Nothing is charged for ${formatAmount(trialDays, "days")}. The paid plan then starts, unless you cancel first. The trial has only the plan's included usage${seats}.`,
      confirm: "Continue to Stripe",
    };
  }
  if (offer.endsTrial)
    return {
      verb: "Start paying",
      title: `Start paying for ${plan.name}`,
      payment: `Your trial ends, and your saved payment method is charged now: ${formatMoney(estimatedCharge ?? "0", plan.currency)}, before taxes and discounts. A new billing period starts, with a new allowance.`,
      confirm: "Pay and end the trial",
      changed: "Your paid plan has started",
      gives: { plan: plan.key, seats: offer.seats },
    };
  if (wouldStartAt !== undefined)
    return {
      verb: "Switch",
      title: `Switch to ${plan.name}`,
      payment: `Nothing is charged now. This plan starts on ${formatInstant(Date.parse(wouldStartAt))}, and your saved payment method is then charged its fee. Until then, you can undo the change on this page.`,
      confirm: "Schedule the change",
    };
  return {
    verb: "Upgrade",
    title: `Upgrade to ${plan.name}`,
    payment:
      estimatedCharge === null
        ? AT_CHECKOUT
        : `Your saved payment method is charged now: about ${formatMoney(estimatedCharge, plan.currency)} for the rest of this ${plan.fee?.per ?? "period"}. Taxes and discounts can change that amount. ${unbilledUsageWarning(offer.unbilledUsage, plan.currency) || (isFreePlan({ prices: plan.prices }) ? "" : "Usage is billed separately.")}`,
    confirm: estimatedCharge === null ? "Continue to payment" : "Pay and upgrade",
    gives: { plan: plan.key, seats: offer.seats },
  };
}

/** The texts for other seats of the subscriber's own plan. */
function seatActionOf(
  offer: NonNullable<Offers["seatChange"]>,
  { subscription }: PortalUsage,
  unitOf: (feature: string) => Unit,
): Action & Pick<PurchaseChoice, "warnings"> & Partial<CardText> {
  const { count = 1, next } = subscription?.seats ?? {};
  const { plan, nextPrice, wouldStartAt } = offer;
  const seats = formatAmount(offer.seats, "seats");
  const shared = {
    verb: "Seats",
    title: "Change seats",
    changed: `You now have ${seats}`,
    warnings: [
      nextPrice && `This is the new price, which starts on ${formatInstant(nextPrice.atMs)}.`,
      memberLimitsText(offer.memberLimits),
    ].flatMap((text) => text || []),
    // These seats renew at the new price, so it replaces the present one and its line for one seat.
    ...(nextPrice && {
      price: `${formatMoney(nextPrice.amount, plan.currency)} a ${plan.fee?.per ?? "month"} for ${seats}`,
      lines: planCardText({ ...offer, seats: 1 }, unitOf).lines,
    }),
  };
  const undone = next ? [`This cancels the scheduled change to ${formatAmount(next.count, "seats")}.`] : [];
  if (offer.seats > count)
    return {
      ...actionOf(offer),
      ...shared,
      warnings: [...undone, ...shared.warnings],
      confirm: `Pay and add ${formatAmount(offer.seats - count, "seats")}`,
    };
  if (wouldStartAt !== undefined)
    return {
      ...shared,
      payment: `Nothing is charged or refunded now. You pay for ${seats} from ${formatInstant(Date.parse(wouldStartAt))}. Until then, you can undo the change on this page.`,
      confirm: "Schedule the change",
    };
  return next
    ? {
        ...shared,
        payment: "This cancels the scheduled change of your seats. Nothing is charged now.",
        confirm: `Keep ${seats}`,
      }
    : { ...shared, payment: "Enter more or fewer seats to see the price.", confirm: undefined };
}

export function choicesOf(
  { plans, packs, seatChange, quantities, featureNames, featureDisplays, allowsAutoTopUp }: Offers,
  usage: PortalUsage,
): PurchaseChoice[] {
  const unitOf = (feature: string): Unit =>
    featureUnit({
      name: getOwnProperty(featureNames, feature) ?? feature,
      display: getOwnProperty(featureDisplays, feature),
      kind: quantities?.includes(feature) ? "quantity" : undefined,
    });
  return [
    ...plans.concat(seatChange ?? []).map((offer): PurchaseChoice => ({
      id: offer.id,
      subject: `${offer === seatChange ? "seats" : "plan"} ${offer.plan.key}`,
      name: offer.plan.name,
      description: offer.plan.description,
      per: offer.isCurrent ? undefined : (offer.plan.fee?.per ?? "month"),
      features:
        offer.isCurrent || offer.wouldStartAt
          ? []
          : [FEATURE_CLICKS, ...Object.keys(offer.plan.limits)].filter((key) => offer.plan.limits[key] !== 0),
      ...planCardText(offer, unitOf),
      warnings: offer.isCurrent
        ? []
        : [...consequencesOf(usage, offer.plan.limits), memberLimitsText(offer.memberLimits)].filter(Boolean),
      ...(offer === seatChange ? seatActionOf(seatChange, usage, unitOf) : actionOf(offer)),
      seats: offer.seats,
      hasSeats: offer.plan.fee?.perSeat && !offer.isCurrent,
      unavailable: offer.unavailable && `${offer.unavailable}.`,
    })),
    ...packs.map(({ id, pack }): PurchaseChoice => {
      const state = usage.features.find(({ feature }) => feature === pack.feature);
      // On a prepaid plan, every feature comes from packs, which needs no remark.
      const isLacking =
        state === undefined ||
        (planLimitOf(state) === 0 && usage.features.some((each) => planLimitOf(each) !== 0));
      return {
        id,
        subject: `pack ${pack.key}`,
        verb: "Buy",
        title: `Buy ${pack.name}`,
        name: pack.name,
        features: [pack.feature],
        ...packCardText(pack, unitOf, state),
        warnings:
          isLacking && usage.plan !== null
            ? [`Your plan has no ${nameOfUnit(unitOf(pack.feature))}, but you can use these.`]
            : [],
        refill: allowsAutoTopUp && { pack, unit: unitOf(pack.feature) },
        payment: AT_CHECKOUT,
        confirm: "Continue to payment",
      };
    }),
  ];
}
