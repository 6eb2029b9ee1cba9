"use client";

import { useAction, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import { toScaled } from "../../../../lib/billing/money.ts";
import { SelectField } from "../../../components/field.tsx";
import { FormDialog, formText } from "../../../components/form-dialog.tsx";
import { formatInstant, formatUnits } from "../../../components/format.ts";
import { toast } from "../../../components/toast.tsx";
import { priceTexts } from "../../product/plan-terms.tsx";
import { useUnitName } from "../customer-cells.tsx";
import type { Customer } from "./detail-screen.tsx";
import { Detail, DialogButton } from "./detail.tsx";
import { NextPlan, SEATS_RULE, SeatsField, seatsIn } from "./plan-details.tsx";

const hasSeatFee = (plan: LocalPlan | null | undefined): boolean =>
  plan?.fee?.perSeat === true && toScaled(plan.fee.amount) > 0n;

/** A subscriber's plan and seats, which change through its subscription at Stripe. */
export function SubscriptionDetails(props: {
  customer: Customer;
  subscription: NonNullable<Customer["subscription"]>;
  plan: LocalPlan | null;
}): ReactNode {
  const { customer, subscription, plan } = props;
  const { externalId } = customer;
  const change = useAction(api.dashboard.customer.changeSubscription);
  const cancel = useAction(api.dashboard.customer.cancelSubscription);
  if (plan === null) return null;

  async function submit(form: FormData): Promise<string | null> {
    const seats = form.has("seats") ? seatsIn(form) : 1;
    if (seats === null) return SEATS_RULE;
    const changed = await change({ externalId, plan: formText(form, "plan"), seats });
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
          <ChangeFields current={plan} seats={customer.seats} isTrial={subscription.status === "trialing"} />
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
                  It ends on {formatInstant(subscription.periodEndMs)}. The customer then returns to the
                  default plan.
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
  seats,
  isTrial,
}: {
  current: LocalPlan;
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
        hint={chosen && priceTexts(chosen, unitName).join(" · ")}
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
        This replaces any scheduled change or cancellation.
      </p>
    </>
  );
}
