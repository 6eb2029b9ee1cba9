"use client";

import { type ReactNode, useState } from "react";
import type { LocalPlan } from "../../../convex/model/catalog/plans.ts";
import { type Feature, FEATURE_CLICKS } from "../../../lib/billing/features.ts";
import { quotedPrice } from "../../../lib/business/price-per.ts";
import { CheckField, SelectField, TextField } from "../../components/field.tsx";
import type { FieldErrors } from "../../components/fields-dialog.tsx";
import { UnitsField } from "../../components/units-field.tsx";

interface Props {
  readonly feature: Feature;
  readonly plan: LocalPlan | undefined;
  readonly errors: FieldErrors;
}

const ROW = "grid grid-cols-2 gap-x-4 gap-y-3 border-t border-line pt-4";

function valueFor<Value>(values: Record<string, Value> | undefined, { key }: Feature): Value | undefined {
  return values !== undefined && Object.hasOwn(values, key) ? values[key] : undefined;
}

/** One feature's limit, included units and price. Clicks have only a price, and a quantity has only a limit. */
export function FeatureFields({ feature, plan, errors }: Props): ReactNode {
  const { key, name } = feature;
  if (feature.kind === "quantity")
    return (
      <div className={ROW}>
        <Allowance feature={feature} plan={plan} />
      </div>
    );
  const rule = valueFor(plan?.prices, feature);
  const quoted = typeof rule === "string" ? quotedPrice(rule) : undefined;
  const isFixed = typeof rule === "object";
  return (
    <div className={ROW}>
      {key !== FEATURE_CLICKS && <Allowance feature={feature} plan={plan} />}
      <TextField
        label={`${name} price`}
        name={`price:${key}`}
        inputMode="decimal"
        autoComplete="off"
        placeholder={isFixed ? "Set through the API" : "No price"}
        disabled={isFixed}
        defaultValue={quoted?.price}
        error={errors[`price:${key}`]}
      />
      <SelectField
        label={`${name} priced per`}
        name={`per:${key}`}
        defaultValue={quoted?.per}
        disabled={isFixed}
      >
        <option value="unit">Unit</option>
        <option value="thousand">Thousand</option>
        <option value="million">Million</option>
      </SelectField>
    </div>
  );
}

function Allowance({ feature, plan }: Omit<Props, "errors">): ReactNode {
  const isQuantity = feature.kind === "quantity";
  const limit = valueFor(plan?.limits, feature);
  const [text, setText] = useState(String(limit ?? ""));
  const [isUnlimited, setIsUnlimited] = useState(limit === null);
  const [included, setIncluded] = useState(String(valueFor(plan?.included, feature) ?? ""));
  return (
    <>
      <div className="flex min-w-0 flex-col gap-1.5">
        <UnitsField
          label={`${feature.name} ${isQuantity ? "at a time" : "per cycle"}`}
          name={`limit:${feature.key}`}
          placeholder={isUnlimited ? "Unlimited" : "Not available"}
          disabled={isUnlimited}
          value={isUnlimited ? "" : text}
          onChange={({ target }) => setText(target.value)}
        />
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
      {!isQuantity && (
        <UnitsField
          label={`${feature.name} included`}
          name={`included:${feature.key}`}
          placeholder="None"
          hint="The free part of the limit."
          value={included}
          onChange={({ target }) => setIncluded(target.value)}
        />
      )}
    </>
  );
}
