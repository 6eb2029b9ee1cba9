"use client";

import type { ReactNode } from "react";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import { TRIAL_SEATS_DEFAULT } from "../../../../lib/rules/pricing/seats.ts";
import { CheckboxField, TextField } from "../../../components/ui/field.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { withNameAndKey } from "../key-errors.ts";
import { bindCheckbox, bindTextField, type DraftPart, FIELD_GRID_CLASS } from "./bind.ts";
import type { PlanDraft } from "./draft.ts";
import { Fold } from "../../../components/ui/fold.tsx";
import type { PlanTerms } from "../../../../lib/rules/pricing/fields.ts";
import { foldStateOf } from "./summaries.ts";

/** The name and fee. `stored` is the plan as the editor loaded it, and `plan` is the draft as it would be saved. */
export function BasicsSection(props: {
  part: DraftPart<PlanDraft>;
  stored: LocalPlan;
  plan: PlanTerms;
}): ReactNode {
  const { part, stored, plan } = props;
  const { value: draft, onChange: setDraft } = part;
  const [isNew, isAddOn] = [stored.key === "", stored.isAddOn === true];
  // An add-on's currency and interval decide which plans it fits, so they cannot change.
  const isBillingFixed = isAddOn && !isNew;
  const isProrated = !isAddOn && Boolean(plan.rollover ?? plan.prorateIncluded);
  const more = foldStateOf(
    [
      ["Description", draft.description, "description"],
      ["Order", draft.order, "order"],
      ["Included units", isProrated ? "prorated" : "", ""],
    ],
    part.errors,
  );
  return (
    <Panel id="plan" title={isAddOn ? "Add-on" : "Plan"}>
      <div className="grid grid-cols-2 items-start gap-4 lg:grid-cols-4">
        <TextField
          label="Name"
          maxLength={200}
          {...bindTextField(part, "name")}
          onChange={({ target }) => setDraft(withNameAndKey(draft, target.value, isNew))}
        />
        <TextField
          label="Key"
          maxLength={64}
          disabled={!isNew}
          hint="Permanent, for the API."
          {...bindTextField(part, "key")}
        />
        <div className="flex min-w-0 flex-col gap-1.5">
          <TextField
            label={draft.isYearly ? "Yearly fee" : "Monthly fee"}
            inputMode="decimal"
            placeholder={isAddOn ? undefined : "None"}
            hint={isAddOn ? "Charged for each one." : undefined}
            {...bindTextField(part, "fee")}
          />
          <CheckboxField
            label="Charge once a year"
            disabled={isBillingFixed}
            {...bindCheckbox(part, "isYearly")}
          />
          {!isAddOn && <CheckboxField label="Per seat" {...bindCheckbox(part, "isPerSeat")} />}
        </div>
        <TextField
          label="Currency"
          placeholder="e.g. USD"
          disabled={isBillingFixed}
          hint={isAddOn ? "The currency and interval cannot be changed." : undefined}
          {...bindTextField(part, "currency")}
        />
      </div>
      <Fold
        title="More options"
        emptyText={isAddOn ? "Description, order" : "Description, order, proration"}
        className="border-t border-line pt-4"
        {...more}
      >
        <div className={FIELD_GRID_CLASS}>
          <TextField
            label="Description"
            maxLength={500}
            placeholder="None"
            hint="Shown to buyers."
            {...bindTextField(part, "description")}
          />
          <TextField
            label="Order"
            inputMode="numeric"
            placeholder="By fee"
            hint="Offers list the lowest number first."
            {...bindTextField(part, "order")}
          />
        </div>
        {!isAddOn && (
          <CheckboxField
            label={`Prorate included units ${plan.rollover ? "(always with rollover)" : "like the fee"}`}
            disabled={Boolean(plan.rollover)}
            checked={isProrated}
            onChange={({ target }) => setDraft({ ...draft, prorateIncluded: target.checked })}
          />
        )}
      </Fold>
    </Panel>
  );
}

export function StripeSection({
  part,
  isAddOn,
}: {
  part: DraftPart<PlanDraft>;
  isAddOn: boolean;
}): ReactNode {
  const { stripePriceIds, trialDays, trialSeats, isDefault } = part.value;
  const priceCount = stripePriceIds.split(/[\s,]+/).filter(Boolean).length;
  const state = foldStateOf(
    [
      ["Price IDs", priceCount === 0 ? "" : String(priceCount), "stripePriceIds"],
      ["Trial days", trialDays, "trialDays"],
      ["Trial seats", trialSeats, "trialSeats"],
      ["Default plan", isDefault ? "yes" : "", ""],
    ],
    part.errors,
  );
  return (
    <Panel
      id="stripe"
      title="Stripe"
      about={
        isAddOn
          ? "Subscribers keep their price for as long as they have the add-on."
          : "After a price edit, subscribers keep their prices until you move them."
      }
      docs={isAddOn ? "subscriptions#sell-add-ons" : "stripe#sync-prices"}
    >
      <Fold
        title="Subscription options"
        emptyText={isAddOn ? "Price IDs" : "Price IDs, free trial, default plan"}
        {...state}
      >
        <TextField
          label="Stripe price IDs"
          placeholder="None"
          hint={`Syncing adds its own prices. List others to give their subscribers this ${isAddOn ? "add-on" : "plan"}.`}
          {...bindTextField(part, "stripePriceIds")}
        />
        {!isAddOn && (
          <>
            <div className={FIELD_GRID_CLASS}>
              <TextField
                label="Trial days"
                inputMode="numeric"
                placeholder="No trial"
                hint="For new Checkouts. Each customer gets one trial."
                {...bindTextField(part, "trialDays")}
              />
              <TextField
                label="Trial seats"
                inputMode="numeric"
                placeholder={String(TRIAL_SEATS_DEFAULT)}
                hint="The most seats that add included units during a trial."
                {...bindTextField(part, "trialSeats")}
              />
            </div>
            <CheckboxField
              label="Customers return to this plan when their subscription ends"
              {...bindCheckbox(part, "isDefault")}
            />
          </>
        )}
      </Fold>
    </Panel>
  );
}
