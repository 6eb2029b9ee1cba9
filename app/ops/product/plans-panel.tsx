"use client";

import { useMutation, useQuery } from "convex/react";
import { CreditCard } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import type { LocalPlan } from "../../../convex/model/catalog/plans.ts";
import { FEATURE_CLICKS } from "../../../lib/billing/features.ts";
import { Button } from "../../components/button.tsx";
import { TextField } from "../../components/field.tsx";
import { type FieldErrors, FieldsDialog } from "../../components/fields-dialog.tsx";
import { Panel } from "../../components/panel.tsx";
import { Empty, Loading } from "../../components/states.tsx";
import { Table } from "../../components/table.tsx";
import { useAllFeatures } from "../../components/use-features.ts";
import { useKept } from "../../components/use-kept.ts";
import { useUnitName } from "../accounts/customer-cells.tsx";
import { KeyAndName, keyAndNameColumns } from "./key-and-name.tsx";
import { FeatureFields } from "./plan-fields.tsx";
import { readPlanForm } from "./plan-form.ts";
import { termColumns } from "./plan-terms.tsx";

export function PlansPanel(): ReactNode {
  const plans = useQuery(api.catalog.plans, {})?.plans;
  const features = useAllFeatures().toSorted(
    (a, b) => Number(a.key === FEATURE_CLICKS) - Number(b.key === FEATURE_CLICKS),
  );
  const unitName = useUnitName();
  const save = useMutation(api.catalog.putPlan);
  const [editing, setEditing] = useState<LocalPlan>();
  const shown = useKept(editing);

  async function submit(form: FormData): Promise<FieldErrors | null> {
    const taken = (plans ?? []).map(({ key }) => key).filter((key) => key !== shown?.key);
    const { plan, errors } = readPlanForm(form, features, taken, shown);
    if (Object.keys(errors).length > 0) return errors;
    await save(plan);
    return null;
  }

  return (
    <Panel
      id="plans"
      title="Local plans"
      about="Limits and prices per billing cycle. Set caps with the API."
      docs="pricing"
      aside={
        <Button
          look="primary"
          disabled={plans === undefined}
          onClick={() => setEditing({ key: "", name: "", limits: {} })}
        >
          Add plan
        </Button>
      }
    >
      {plans === undefined ? (
        <Loading what="plans" />
      ) : plans.length === 0 ? (
        <Empty icon={CreditCard} title="No local plans" />
      ) : (
        <Table
          label="Local plans"
          columns={keyAndNameColumns<LocalPlan>(setEditing, ...termColumns(unitName))}
          rows={plans}
          keyOf={({ key }) => key}
        />
      )}
      <FieldsDialog
        title={shown?.key ? "Edit plan" : "Add plan"}
        isOpen={editing !== undefined}
        onClose={() => setEditing(undefined)}
        submit={submit}
      >
        {(errors) => (
          <>
            <KeyAndName value={shown} errors={errors} />
            <TextField
              label="Currency"
              name="currency"
              placeholder="e.g. USD"
              autoComplete="off"
              defaultValue={shown?.currency}
              error={errors["currency"]}
            />
            {features.map((feature) => (
              <FeatureFields key={feature.key} feature={feature} plan={shown} errors={errors} />
            ))}
            <p className="text-xs text-muted">
              A new price applies to the open cycle of customers on this plan. Closed cycles keep their
              prices, and so does usage whose price you remove. A first price with included units applies only
              to new usage.
            </p>
          </>
        )}
      </FieldsDialog>
    </Panel>
  );
}
