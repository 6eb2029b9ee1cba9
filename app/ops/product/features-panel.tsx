"use client";

import { useMutation } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import {
  BUILT_IN_FEATURES,
  type Feature,
  FEATURE_CLICKS,
  FEATURES_MAX,
} from "../../../lib/rules/billing/features.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { type FieldErrors, FieldsDialog } from "../../components/forms/fields-dialog.tsx";
import { readFormText } from "../../components/forms/form-dialog.tsx";
import { SelectField } from "../../components/ui/field.tsx";
import { Panel } from "../../components/ui/panel.tsx";
import { useIsFeatureOffered } from "../../components/billing/standalone.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { useAllFeatures } from "../../components/billing/use-features.ts";
import { useLastDefined } from "../../components/ui/use-last-defined.ts";
import { DisplayFields, hasUnknownCurrency, readDisplay } from "./display-fields.tsx";
import { KeyAndName, keyAndNameColumns } from "./key-and-name.tsx";
import { keyAndNameErrors } from "./key-errors.ts";
import { useDeletion } from "./use-deletion.tsx";

const TYPES = {
  metered: {
    name: "Metered",
    hint: "Usage that adds up in each cycle and can have a price, such as images.",
  },
  quantity: {
    name: "Quantity",
    hint: "Items that a customer has at a time, such as members. Choose it to sell seats.",
  },
} as const;
const TYPE_COLUMN: Column<Feature> = { name: "Type", cell: ({ kind }) => TYPES[kind ?? "metered"].name };
const isAdded = ({ key }: Feature): boolean => BUILT_IN_FEATURES.every((each) => each.key !== key);

export function FeaturesPanel(): ReactNode {
  const features = useAllFeatures();
  const isOffered = useIsFeatureOffered();
  const save = useMutation(api.catalog.putFeature);
  const [editing, setEditing] = useState<Feature>();
  const shown = useLastDefined(editing);
  const deletion = useDeletion(
    "Feature",
    useMutation(api.catalog.removeFeature),
    "You can delete a feature that no customer has used, and that nothing on your price list has.",
  );

  async function submit(form: FormData): Promise<FieldErrors | null> {
    const taken = features.map(({ key }) => key).filter((key) => key !== shown?.key);
    const feature = { key: readFormText(form, "key"), name: readFormText(form, "name") };
    const errors = keyAndNameErrors(feature, taken);
    if (taken.length >= FEATURES_MAX) errors["key"] = `You can have at most ${FEATURES_MAX} features.`;
    const display = form.has("decimals")
      ? readDisplay(readFormText(form, "decimals"), readFormText(form, "currency"))
      : null;
    if (hasUnknownCurrency(display)) errors["currency"] = "Enter a currency code, such as USD, or nothing.";
    if (Object.keys(errors).length > 0) return errors;
    await save({ ...feature, display, kind: form.get("kind") === "quantity" ? "quantity" : undefined });
    return null;
  }

  return (
    <Panel
      id="features"
      title="Features"
      about="What you count. With Kinde, use the same keys as in your plans there."
      aside={<ActionButton run={() => setEditing({ key: "", name: "" })}>Add feature</ActionButton>}
    >
      <Table
        label="Features"
        columns={keyAndNameColumns<Feature>(
          { edit: setEditing, remove: deletion.ask, canRemove: isAdded },
          TYPE_COLUMN,
        )}
        rows={features.filter(({ key }) => isOffered(key))}
        keyOf={({ key }) => key}
      />
      <FieldsDialog
        title={shown?.key ? "Edit feature" : "Add feature"}
        isOpen={editing !== undefined}
        onClose={() => setEditing(undefined)}
        submit={submit}
      >
        {(errors) => <FeatureFields key={shown?.key} feature={shown} errors={errors} />}
      </FieldsDialog>
      {deletion.dialog}
    </Panel>
  );
}

function FeatureFields({
  feature,
  errors,
}: {
  feature: Feature | undefined;
  errors: FieldErrors;
}): ReactNode {
  const [kind, setKind] = useState<keyof typeof TYPES>(feature?.kind ?? "metered");
  const isSaved = Boolean(feature?.key);
  return (
    <>
      <KeyAndName value={feature} errors={errors} />
      <SelectField
        label="Type"
        name="kind"
        hint={`${TYPES[kind].hint} The type cannot be changed.`}
        disabled={isSaved}
        value={kind}
        onChange={({ target }) => setKind(target.value === "quantity" ? "quantity" : "metered")}
      >
        {Object.entries(TYPES).map(([value, { name }]) => (
          <option key={value} value={value}>
            {name}
          </option>
        ))}
      </SelectField>
      {feature?.key !== FEATURE_CLICKS && kind === "metered" && (
        <DisplayFields value={feature?.display} errors={errors} isSaved={isSaved} />
      )}
    </>
  );
}
