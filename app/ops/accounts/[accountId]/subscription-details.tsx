"use client";

import { useAction } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api";
import { periodFeeOf } from "../../../../lib/rules/dashboard/period-fee.ts";
import type { UnitName } from "../../../../lib/rules/dashboard/price-sentence.ts";
import { nameOfUnit } from "../../../../lib/shared/unit-text.ts";
import { seatsText } from "../../../components/billing/members.tsx";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { ExternalLink } from "../../../components/ui/external-link.tsx";
import { feeText } from "../../../components/billing/fee-text.ts";
import { formatInstant, formatUnits } from "../../../components/ui/format.ts";
import { hasSeatFee, includedTexts, priceText } from "../../product/plan-terms.tsx";
import { AddOnsDetail } from "./add-on-fields.tsx";
import { ChangeSubscription } from "./change-subscription.tsx";
import type { Customer, CustomerDetailsView } from "./views.ts";
import { CustomerDetailItem } from "./detail.tsx";
import { EndSubscription } from "./end-subscription.tsx";
import { CancelPriceMove, MovePrices } from "./move-prices.tsx";
import { NextPlan, TermEndDetail } from "./plan-details.tsx";

function ownPriceTexts(
  subscriber: CustomerDetailsView["subscriber"],
  { seats, addOns }: Pick<Customer, "seats" | "addOns">,
  unitName: UnitName,
): string[] {
  if (subscriber === undefined) return ["Prices not read from Stripe yet"];
  const fee = periodFeeOf(subscriber, seats, addOns);
  return [
    fee === null ? "See Stripe for the fee" : `${feeText(fee)}${addOns ? " with add-ons" : ""}`,
    ...Object.entries(subscriber.prices).map(([feature, rule]) =>
      rule === null
        ? `See Stripe for the price of ${nameOfUnit(unitName(feature))}`
        : priceText(rule, subscriber.currency, unitName(feature)),
    ),
  ];
}

function PriceLines({ texts }: { texts: readonly string[] }): ReactNode {
  return texts.map((text) => (
    <span key={text} className="block">
      {text}
    </span>
  ));
}

/** A subscriber's plan, seats and add-ons. Changes are made to the customer's Stripe subscription. */
export function SubscriptionDetails(props: {
  customer: Customer;
  subscription: NonNullable<Customer["subscription"]>;
  details: CustomerDetailsView;
}): ReactNode {
  const { customer, subscription } = props;
  const {
    plan,
    subscriber,
    scheduledPrices: move,
    stripeUrl,
    owesHigherFee,
    addOns: held,
    members,
  } = props.details;
  const unitName = useFeatureUnit();
  const ownPrices = ownPriceTexts(subscriber, customer, unitName);
  const { externalId } = customer;
  const change = useAction(api.dashboard.customer.changeSubscription);
  if (plan === null) return null;

  const isTrial = subscription.phase === "trial";
  const state = subscription.phase === "free_time" ? subscription.phase : subscription.status;
  const periodEnd =
    subscription.phase === "billed" && (subscriber?.feeMonths ?? 1) > 1 && customer.termEndMs === undefined
      ? "after the period that the fee has paid for"
      : `on ${formatInstant(customer.termEndMs ?? subscription.periodEndMs)}`;
  const undo =
    subscription.cancelAtMs === null
      ? { plan: plan.key, seats: customer.seats, addOns: customer.addOns }
      : { resume: true };
  const changeButton = (label: string): ReactNode => (
    <ChangeSubscription
      {...{ label, customer, held, plan, ownPrices, owesHigherFee }}
      moveAtMs={move?.atMs}
    />
  );
  return (
    <>
      <CustomerDetailItem name="Plan" actions={changeButton("Change plan")}>
        {plan.name} <span className="text-muted">(Stripe subscription, {state.replace("_", " ")})</span>
      </CustomerDetailItem>
      <CustomerDetailItem name="Subscription" actions={<MovePrices customer={customer} isTrial={isTrial} />}>
        <PriceLines texts={[...ownPrices, ...includedTexts(plan, unitName)]} />
        <ExternalLink href={`${stripeUrl}subscriptions/${subscription.id}`}>View in Stripe</ExternalLink>
      </CustomerDetailItem>
      {move && (
        <CustomerDetailItem name="Next prices" actions={<CancelPriceMove externalId={externalId} />}>
          <PriceLines texts={ownPriceTexts(move.prices, move, unitName)} />
          <span className="text-muted">From {formatInstant(move.atMs)}</span>
        </CustomerDetailItem>
      )}
      <TermEndDetail {...customer} />
      <NextPlan
        details={props.details}
        customer={customer}
        cancel={() => change({ externalId, isPartial: true, ...undo })}
      >
        <EndSubscription
          externalId={externalId}
          isTrial={isTrial}
          periodEnd={subscription.cancelAtMs === null ? periodEnd : null}
        />
      </NextPlan>
      <CustomerDetailItem name="Seats" actions={hasSeatFee(plan) && changeButton("Edit seats")}>
        {members.length > 0 ? seatsText(customer.seats, members) : formatUnits(customer.seats)}
      </CustomerDetailItem>
      <AddOnsDetail {...{ customer, held, plan }} actions={changeButton("Edit add-ons")} />
    </>
  );
}
