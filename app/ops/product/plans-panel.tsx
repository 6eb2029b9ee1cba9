"use client";

import { useMutation } from "convex/react";
import { CreditCard, PackagePlus } from "lucide-react";
import { useRouter } from "next/navigation";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api.js";
import type { LocalPlan } from "../../../convex/model/catalog/plans.ts";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { useIsReadOnly } from "../../components/forms/read-only.tsx";
import { Panel } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import { Table } from "../../components/ui/table.tsx";
import { useAddOns, usePlans } from "../accounts/customer-cells.tsx";
import { keyAndNameColumns } from "./key-and-name.tsx";
import { addOnColumns, planTermsColumns } from "./plan-terms.tsx";
import { useDeletion } from "./use-deletion.tsx";
import { WaitingEdits } from "./waiting-edits.tsx";

const EDITOR_PATH = "/ops/product/plan";

export function PlansPanel(): ReactNode {
  const plans = usePlans();
  const deletion = useDeletion(
    "Plan",
    useMutation(api.catalog.removePlan),
    "You can delete a plan that no customer is on. Earlier statements keep its prices, and its prices stay in Stripe.",
  );
  const unitName = useFeatureUnit();
  const router = useRouter();
  const editLabel = useIsReadOnly() ? "View" : "Edit";
  const edit = ({ key }: LocalPlan): void => router.push(`${EDITOR_PATH}?key=${key}`);
  return (
    <Panel
      id="plans"
      title="Local plans"
      about="Limits and prices per billing cycle."
      docs="pricing"
      aside={
        <ActionButton look="primary" run={() => router.push(EDITOR_PATH)}>
          Add plan
        </ActionButton>
      }
    >
      {plans?.map((plan) => (
        <WaitingEdits key={plan.key} plan={plan} />
      ))}
      {plans === undefined ? (
        <Loading what="plans" />
      ) : plans.length === 0 ? (
        <EmptyState icon={CreditCard} title="No local plans" />
      ) : (
        <Table
          label="Local plans"
          columns={keyAndNameColumns(
            { edit, editLabel, remove: deletion.ask },
            ...planTermsColumns(unitName),
          )}
          rows={plans}
          keyOf={({ key }) => key}
        />
      )}
      {deletion.dialog}
    </Panel>
  );
}

export function AddOnsPanel(): ReactNode {
  const addOns = useAddOns();
  const deletion = useDeletion(
    "Add-on",
    useMutation(api.catalog.removePlan),
    "You can delete an add-on that no customer has ever had.",
  );
  const unitName = useFeatureUnit();
  const router = useRouter();
  const editLabel = useIsReadOnly() ? "View" : "Edit";
  const edit = ({ key }: LocalPlan): void => router.push(`${EDITOR_PATH}?key=${key}`);
  return (
    <Panel
      id="add-ons"
      title="Add-ons"
      about="Extras that a customer has beside its plan, such as premium seats."
      docs="pricing#add-ons"
      aside={<ActionButton run={() => router.push(`${EDITOR_PATH}?new=add-on`)}>New add-on</ActionButton>}
    >
      {addOns?.map((addOn) => (
        <WaitingEdits key={addOn.key} plan={addOn} />
      ))}
      {addOns === undefined ? (
        <Loading what="add-ons" rows={1} />
      ) : addOns.length === 0 ? (
        <EmptyState icon={PackagePlus} title="No add-ons" />
      ) : (
        <Table
          label="Add-ons"
          columns={keyAndNameColumns({ edit, editLabel, remove: deletion.ask }, ...addOnColumns(unitName))}
          rows={addOns}
          keyOf={({ key }) => key}
        />
      )}
      {deletion.dialog}
    </Panel>
  );
}
