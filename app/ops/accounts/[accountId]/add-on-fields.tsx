"use client";

import { type ReactNode, useState } from "react";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import type { HeldAddOn } from "../../../../convex/model/customers/heldAddOns.ts";
import { chargesNothing } from "../../../../lib/providers/stripe/phase.ts";
import { type AddOns, countOf, isBilledAlike } from "../../../../lib/rules/pricing/add-ons.ts";
import { countedName, nextCountText } from "../../../components/billing/add-on-text.ts";
import { feeText } from "../../../components/billing/fee-text.ts";
import { formatUnits } from "../../../components/ui/format.ts";
import { UnitsField } from "../../../components/forms/units-field.tsx";
import { priceTexts } from "../../product/plan-terms.tsx";
import { useAddOns, usePlanName } from "../customer-cells.tsx";
import { ADD_ON_FIELD_PREFIX, changedAddOnKeys } from "./add-on-counts.ts";
import type { Customer } from "./views.ts";
import { CustomerDetailItem } from "./detail.tsx";

/** Shows and edits a customer's add-ons, whether you or Stripe bill it. */

interface Props {
  readonly customer: Customer;
  readonly held: readonly HeldAddOn[];
}

/** The add-ons that the customer can have on `plan`. On its own plan, that includes any that Stripe has added. */
function useAddOnChoices({ customer, held }: Props, plan: LocalPlan | null | undefined): LocalPlan[] {
  const { subscription } = customer;
  return (useAddOns() ?? []).filter((addOn) => {
    const fits = isBilledAlike(plan, addOn);
    if (held.some(({ key }) => key === addOn.key)) return fits || plan?.key === customer.plan;
    if (subscription === undefined) return fits;
    return fits && !chargesNothing(subscription) && (addOn.stripePriceIds ?? []).length > 0;
  });
}

const ownPriceText = ({ fee }: HeldAddOn): string =>
  fee ? `${feeText(fee)} each` : "See Stripe for the fee";

/** The customer's add-ons in the details column. Nothing is shown if it can have none. */
export function AddOnsDetail(props: Props & { plan: LocalPlan | null; actions: ReactNode }): ReactNode {
  const { held, plan, actions } = props;
  if (useAddOnChoices(props, plan).length + held.length === 0) return null;
  return (
    <CustomerDetailItem name="Add-ons" actions={actions}>
      {held.length === 0 && "None"}
      {held.map((addOn) => (
        <span key={addOn.key} className="block not-first:mt-1.5">
          {countedName(addOn.name, addOn.count)}
          <span className="block text-xs text-muted">{ownPriceText(addOn)}</span>
          <span className="block text-xs text-muted">{nextCountText(addOn)}</span>
        </span>
      ))}
    </CustomerDetailItem>
  );
}

/** One count for each add-on that the customer can have on `plan`. Read them with `readAddOnCounts`. */
export function AddOnFields(props: Props & { plan: LocalPlan | null | undefined }): ReactNode {
  const choices = useAddOnChoices(props, props.plan);
  const ending = props.held.filter((own) => choices.every(({ key }) => key !== own.key));
  return (
    <>
      {choices.map((addOn) => (
        <CountField key={addOn.key} addOn={addOn} own={props.held.find(({ key }) => key === addOn.key)} />
      ))}
      {ending.length > 0 && (
        <p className="text-sm text-warn">
          This ends the add-ons that do not fit the plan: {ending.map(({ name }) => name).join(", ")}.
        </p>
      )}
    </>
  );
}

function CountField({ addOn, own }: { addOn: LocalPlan; own: HeldAddOn | undefined }): ReactNode {
  const [text, setText] = useState(String(own?.count ?? 0));
  const notes = own ? [ownPriceText(own), nextCountText(own)] : priceTexts(addOn, String);
  return (
    <UnitsField
      label={addOn.name}
      name={ADD_ON_FIELD_PREFIX + addOn.key}
      hint={notes.filter(Boolean).join(" · ")}
      value={text}
      onChange={({ target }) => setText(target.value)}
    />
  );
}

/** Lists the counts that differ, in a confirmation. */
export function AddOnChanges({ before, after }: Record<"before" | "after", AddOns | undefined>): ReactNode {
  const planName = usePlanName();
  return (
    <ul
      aria-label="Changed add-ons"
      className="divide-y divide-line rounded-lg border border-line text-sm empty:hidden"
    >
      {changedAddOnKeys(before, after).map((key) => (
        <li key={key} className="flex justify-between gap-4 px-3 py-2">
          <span className="min-w-0 font-medium wrap-anywhere">{planName(key)}</span>
          <span className="shrink-0 tabular-nums">
            From {formatUnits(countOf(before, key))} to {formatUnits(countOf(after, key))}
          </span>
        </li>
      ))}
    </ul>
  );
}
