"use client";

import { useAction, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import { toScaled } from "../../../../lib/billing/money.ts";
import { periodFeeOf } from "../../../../lib/business/period-fee.ts";
import { ExternalLink } from "../../../components/external-link.tsx";
import { feeText } from "../../../components/fee-text.ts";
import { SelectField } from "../../../components/field.tsx";
import { FormDialog, formText } from "../../../components/form-dialog.tsx";
import { formatInstant, formatUnits } from "../../../components/format.ts";
import { toast } from "../../../components/toast.tsx";
import { priceText, priceTexts } from "../../product/plan-terms.tsx";
import { useUnitName } from "../customer-cells.tsx";
import type { Customer, Details } from "./detail-screen.tsx";
import { Detail, DialogButton } from "./detail.tsx";
import { NextPlan, SEATS_RULE, SeatsField, seatsIn } from "./plan-details.tsx";

const hasSeatFee = (plan: LocalPlan | null | undefined): boolean =>
  plan?.fee?.perSeat === true && toScaled(plan.fee.amount) > 0n;

function ownPriceTexts(
  subscriber: Details["subscriber"],
  seats: number,
  unitName: (feature: string) => string,
): string[] {
  if (subscriber === undefined) return ["Prices not read from Stripe yet"];
  const fee = periodFeeOf(subscriber, seats);
  return [
    fee === null ? "See Stripe for the fee" : feeText(fee),
    ...Object.entries(subscriber.prices).map(([feature, rule]) =>
      rule === null
        ? `See Stripe for the price of ${unitName(feature)}`
        : priceText(rule, subscriber.currency, unitName(feature)),
    ),
  ];
}

/** A subscriber's plan and seats, which change through its subscription at Stripe. */
export function SubscriptionDetails(props: {
  customer: Customer;
  subscription: NonNullable<Customer["subscription"]>;
  details: Details;
}): ReactNode {
  const { customer, subscription } = props;
  const { plan, subscriber, stripeUrl } = props.details;
  const ownPrices = ownPriceTexts(subscriber, customer.seats, useUnitName());
  const { externalId } = customer;
  const change = useAction(api.dashboard.customer.changeSubscription);
  const cancel = useAction(api.dashboard.customer.cancelSubscription);
  if (plan === null) return null;

  async function submit(form: FormData): Promise<string | null> {
    const seats = form.has("seats") ? seatsIn(form) : 1;
    if (seats === null) return SEATS_RULE;
    const changed = await change({ externalId, plan: formText(form, "plan"), seats });
    for (const { message } of changed.warnings) toast.kept("Check this change", message);
    if (changed.paymentUrl !== null)
      return `The payment did not succeed. The change applies once the customer pays ${changed.paymentUrl}`;
    toast.done(changed.customer.nextPlan === null ? "Subscription changed" : "Change scheduled");
    return null;
  }

  const changeButton = (label: string): ReactNode => (
    <DialogButton label={label}>
      {(dialog) => (
        <FormDialog
          {...dialog}
          title="Change the subscription"
          submitLabel="Change subscription"
          submit={submit}
        >
          <ChangeFields
            current={plan}
            ownPrices={ownPrices}
            seats={customer.seats}
            isTrial={subscription.status === "trialing"}
          />
        </FormDialog>
      )}
    </DialogButton>
  );
  return (
    <>
      <Detail name="Plan" actions={changeButton("Change plan")}>
        {plan.name}{" "}
        <span className="text-muted">(Stripe subscription, {subscription.status.replace("_", " ")})</span>
      </Detail>
      <Detail name="Subscription">
        {ownPrices.map((text) => (
          <span key={text} className="block">
            {text}
          </span>
        ))}
        <ExternalLink href={`${stripeUrl}subscriptions/${subscription.id}`}>View in Stripe</ExternalLink>
      </Detail>
      <NextPlan
        customer={customer}
        cancel={() => change({ externalId, plan: plan.key, seats: customer.seats })}
      >
        {subscription.cancelAtMs === null && (
          <DialogButton label="End subscription">
            {(dialog) => (
              <FormDialog
                {...dialog}
                title="End the subscription?"
                submitLabel="End subscription"
                submit={() => cancel({ externalId })}
              >
                <p className="text-sm text-muted">
                  It ends{" "}
                  {(subscriber?.feeMonths ?? 1) > 1
                    ? "after the period that the fee has paid for"
                    : `on ${formatInstant(subscription.periodEndMs)}`}
                  . The customer then returns to the default plan.
                </p>
              </FormDialog>
            )}
          </DialogButton>
        )}
      </NextPlan>
      <Detail name="Seats" actions={hasSeatFee(plan) && changeButton("Edit seats")}>
        {formatUnits(customer.seats)}
      </Detail>
    </>
  );
}

function ChangeFields({
  current,
  ownPrices,
  seats,
  isTrial,
}: {
  current: LocalPlan;
  ownPrices: readonly string[];
  seats: number;
  isTrial: boolean;
}): ReactNode {
  const unitName = useUnitName();
  const [key, setKey] = useState(current.key);
  const plans = (useQuery(api.catalog.plans, {})?.plans ?? [current]).filter(
    (plan) =>
      plan.key === current.key ||
      (plan.currency === current.currency && (plan.stripePriceIds ?? []).length > 0),
  );
  const chosen = plans.find((plan) => plan.key === key);
  return (
    <>
      <SelectField
        label="Plan"
        name="plan"
        value={key}
        onChange={({ target }) => setKey(target.value)}
        hint={chosen && (key === current.key ? ownPrices : priceTexts(chosen, unitName)).join(" · ")}
      >
        {plans.map((plan) => (
          <option key={plan.key} value={plan.key}>
            {plan.name}
          </option>
        ))}
      </SelectField>
      {hasSeatFee(chosen) && <SeatsField seats={seats} />}
      <p className="text-sm text-muted">
        {isTrial
          ? "During the trial, a change applies at once."
          : "Stripe charges the customer for a higher fee now, prorated. A lower fee starts when the period ends."}{" "}
        This replaces a scheduled change of plan. It also undoes a cancellation, unless you only remove seats.
      </p>
    </>
  );
}
