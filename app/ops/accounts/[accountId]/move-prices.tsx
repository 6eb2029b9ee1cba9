"use client";

import { useAction } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import { PORTAL_NOTE, previewIdOf } from "../../../../lib/rules/subscriptions/price-move.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { FormDialog } from "../../../components/forms/form-dialog.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { includedTexts, priceTexts } from "../../product/plan-terms.tsx";
import { usePlans } from "../customer-cells.tsx";
import type { Customer } from "./views.ts";
import { DialogButton } from "./detail.tsx";

/** Moves a subscriber to the prices that its plan lists today, unless it is leaving that plan. */
export function MovePrices(props: { customer: Customer; isTrial: boolean }): ReactNode {
  const { customer, isTrial } = props;
  const plan = usePlans()?.find(({ key }) => key === customer.plan);
  const isLeaving = customer.nextPlan !== null && customer.nextPlan.plan !== customer.plan;
  if (plan === undefined || isLeaving) return null;
  return (
    <DialogButton label="Move to current prices">
      {(dialog) => (
        <MoveDialog {...dialog} externalId={customer.externalId} listed={plan} isTrial={isTrial} />
      )}
    </DialogButton>
  );
}

function MoveDialog(props: {
  externalId: string;
  listed: LocalPlan;
  isTrial: boolean;
  isOpen: boolean;
  onClose: () => void;
}): ReactNode {
  const { externalId, listed, isTrial } = props;
  const change = useAction(api.dashboard.customer.changeSubscription);
  const unitName = useFeatureUnit();
  // The prices stay as the operator has read them, so that an edit meanwhile is a conflict.
  const [plan, setPlan] = useState(listed);
  if (!props.isOpen && plan !== listed) setPlan(listed);

  const submit = async (): Promise<null> => {
    await change({ externalId, isPartial: true, prices: "current", previewId: previewIdOf(plan) });
    toast.done(isTrial ? "Prices changed" : "Prices updated for the next period");
    return null;
  };
  return (
    <FormDialog
      isOpen={props.isOpen}
      onClose={props.onClose}
      title={`Move to the current prices of ${plan.name}?`}
      submitLabel="Move"
      submit={submit}
    >
      <p className="text-sm font-medium">
        {[...priceTexts(plan, unitName), ...includedTexts(plan, unitName)].join(" · ")}
      </p>
      <p className="text-sm text-muted">
        {isTrial
          ? "These prices replace the subscription's at once, and are charged when the trial ends."
          : "These prices apply when the paid period ends, in place of any earlier price move. A newly priced feature is billed from this cycle. Nothing is refunded, so return an overpayment with a credit note in Stripe."}{" "}
        If you have edited the plan, first sync it under Plans &gt; Stripe.
      </p>
      {!isTrial && <p className="text-sm text-muted">{PORTAL_NOTE}</p>}
    </FormDialog>
  );
}

export function CancelPriceMove({ externalId }: { externalId: string }): ReactNode {
  const change = useAction(api.dashboard.customer.changeSubscription);
  const submit = async (): Promise<null> => {
    await change({ externalId, isPartial: true, prices: "keep" });
    toast.done("Price move canceled");
    return null;
  };
  return (
    <DialogButton label="Cancel price move">
      {(dialog) => (
        <FormDialog
          {...dialog}
          title="Cancel the price move?"
          submitLabel="Keep prices"
          closeLabel="Close"
          submit={submit}
        >
          <p className="text-sm text-muted">
            The subscription renews at the prices that it has now. Other scheduled changes stay.
          </p>
        </FormDialog>
      )}
    </DialogButton>
  );
}
