"use client";

import { useMutation, useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { CreditCard } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import { type Feature, FEATURE_CLICKS } from "../../../lib/billing/features.ts";
import { Button } from "../../components/button.tsx";
import { CheckField, TextField } from "../../components/field.tsx";
import { FormDialog, formText } from "../../components/form-dialog.tsx";
import { formatUnits } from "../../components/format.ts";
import { Panel } from "../../components/panel.tsx";
import { parseUnits } from "../../components/parse-units.ts";
import { Empty, Loading } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { UnitsField } from "../../components/units-field.tsx";
import { useFeatures } from "../../components/use-features.ts";
import { useKept } from "../../components/use-kept.ts";
import { KeyAndName, keyAndNameColumns } from "./key-and-name.tsx";

type Plan = FunctionReturnType<typeof api.catalog.plans>["plans"][number];

const LIMITS: Column<Plan> = {
  name: "Limits per cycle",
  isWide: true,
  cell: ({ limits }) =>
    Object.entries(limits)
      .map(([feature, units]) => `${units === null ? "unlimited" : formatUnits(units)} ${feature}`)
      .join(" · ") || "None",
};

export function PlansPanel(): ReactNode {
  const plans = useQuery(api.catalog.plans, {})?.plans;
  const allFeatures = useFeatures();
  const features = allFeatures.filter(({ key }) => key !== FEATURE_CLICKS);
  const save = useMutation(api.catalog.putPlan);
  const [editing, setEditing] = useState<Plan>();
  const shown = useKept(editing);
  const shownPrices = new Map(Object.entries(shown?.prices ?? {}));
  const shownLimits = new Map(Object.entries(shown?.limits ?? {}));

  async function submit(form: FormData): Promise<string | null> {
    const key = formText(form, "key");
    if (key !== shown?.key && plans?.some((plan) => plan.key === key))
      return "A plan with this key already exists.";
    const limits: Plan["limits"] = {};
    for (const feature of features) {
      const parsed = form.has(`unlimited:${feature.key}`)
        ? null
        : parseUnits(formText(form, `limit:${feature.key}`));
      if (parsed?.kind === "invalid") return `Fix the limit for ${feature.name}.`;
      if (parsed === null || parsed.kind === "units") limits[feature.key] = parsed?.units ?? null;
    }
    const typed = allFeatures
      .map((feature) => [feature.key, formText(form, `price:${feature.key}`)] as const)
      .filter(([, price]) => price !== "");
    const prices = typed.length === 0 ? undefined : Object.fromEntries(typed);
    const currency = formText(form, "currency").toUpperCase() || undefined;
    await save({ key, name: formText(form, "name"), limits, currency, prices });
    return null;
  }

  return (
    <Panel
      id="plans"
      title="Local plans"
      about="For customers that are not billed through Kinde."
      aside={<Button onClick={() => setEditing({ key: "", name: "", limits: {} })}>Add plan</Button>}
    >
      {plans === undefined ? (
        <Loading what="plans" />
      ) : plans.length === 0 ? (
        <Empty icon={CreditCard} title="No local plans" />
      ) : (
        <Table
          label="Local plans"
          columns={keyAndNameColumns<Plan>(setEditing, LIMITS)}
          rows={plans}
          keyOf={({ key }) => key}
        />
      )}
      <FormDialog
        title={shown?.key ? "Edit plan" : "Add plan"}
        isOpen={editing !== undefined}
        onClose={() => setEditing(undefined)}
        submit={submit}
      >
        <KeyAndName value={shown} />
        {features.map((feature) => (
          <LimitField key={feature.key} feature={feature} limit={shownLimits.get(feature.key)} />
        ))}
        <div className="grid grid-cols-2 gap-4">
          <TextField
            className="col-span-2"
            label="Currency"
            name="currency"
            placeholder="e.g. USD"
            defaultValue={shown?.currency}
          />
          {allFeatures.map(({ key, name }) => (
            <TextField
              key={key}
              label={`${name} unit price`}
              name={`price:${key}`}
              placeholder="e.g. 0.002"
              defaultValue={shownPrices.get(key)}
            />
          ))}
          <p className="col-span-2 text-xs text-muted">
            A new price applies to all usage on this plan in each customer&apos;s open cycle. Closed cycles
            keep their prices.
          </p>
        </div>
      </FormDialog>
    </Panel>
  );
}

function LimitField({ feature, limit }: { feature: Feature; limit: number | null | undefined }): ReactNode {
  const [text, setText] = useState(String(limit ?? ""));
  const [isUnlimited, setIsUnlimited] = useState(limit === null);
  return (
    <div className="flex items-start gap-4">
      <UnitsField
        className="flex-1"
        label={`${feature.name} per cycle`}
        name={`limit:${feature.key}`}
        placeholder={isUnlimited ? "Unlimited" : "Not included"}
        disabled={isUnlimited}
        value={isUnlimited ? "" : text}
        onChange={({ target }) => setText(target.value)}
      />
      <div className="pt-8">
        <CheckField
          label={
            <>
              Unlimited<span className="sr-only"> {feature.name}</span>
            </>
          }
          name={`unlimited:${feature.key}`}
          checked={isUnlimited}
          onChange={({ target }) => setIsUnlimited(target.checked)}
        />
      </div>
    </div>
  );
}
