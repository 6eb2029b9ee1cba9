"use client";

import { useMutation, useQuery } from "convex/react";
import { CreditCard } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_CLICKS, FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import type { Pack } from "../../../lib/providers/stripe/packs.ts";
import { formatNamedAmount } from "../../../lib/shared/unit-text.ts";
import { parseAmountInput } from "../../../lib/rules/dashboard/typed-price.ts";
import { Button } from "../../components/ui/button.tsx";
import { ConfirmDialog } from "../../components/forms/dialog.tsx";
import { SelectField, TextField } from "../../components/ui/field.tsx";
import { type FieldErrors, FieldsDialog } from "../../components/forms/fields-dialog.tsx";
import { readFormText } from "../../components/forms/form-dialog.tsx";
import { formatCount } from "../../components/ui/format.ts";
import { Panel } from "../../components/ui/panel.tsx";
import { amountText, parseAmount, parseUnitsOrNaN, unitsOrNaN } from "../../components/forms/parse-units.ts";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { toast } from "../../components/ui/toast.tsx";
import { AmountField, UnitsField } from "../../components/forms/units-field.tsx";
import { useFeatures, useFeatureUnit } from "../../components/billing/use-features.ts";
import { useLastDefined } from "../../components/ui/use-last-defined.ts";
import { useSoldFeature } from "../accounts/customer-cells.tsx";
import { KeyAndName, keyAndNameColumns } from "../product/key-and-name.tsx";
import { keyAndNameErrors } from "../product/key-errors.ts";

const NEW_PACK: Pack = { key: "", name: "", feature: FEATURE_TOKENS, units: 0, amount: "", currency: "" };

export function PacksPanel(): ReactNode {
  const packs = useQuery(api.billing.packs.list, {})?.packs;
  const save = useMutation(api.billing.packs.put);
  const [editing, setEditing] = useState<Pack>();
  const shown = useLastDefined(editing) ?? NEW_PACK;
  const remove = useMutation(api.billing.packs.remove);
  const [deleting, setDeleting] = useState<Pack>();
  const deleted = useLastDefined(deleting) ?? NEW_PACK;
  const unitName = useFeatureUnit();
  const sold = useSoldFeature();

  async function submit(form: FormData): Promise<FieldErrors | null> {
    const text = (name: string): string => readFormText(form, name);
    const currency = text("currency").toUpperCase();
    const amount = parseAmountInput(text("amount"), currency, shown.amount);
    const pack = {
      key: text("key"),
      name: text("name"),
      feature: text("feature"),
      units: unitsOrNaN(parseAmount(text("units"), unitName(text("feature")))),
      amount: "price" in amount ? amount.price : "",
      currency,
      expiresAfterDays: text("days") === "" ? undefined : parseUnitsOrNaN(text("days")),
    };
    const errors = keyAndNameErrors(
      pack,
      (packs ?? []).map(({ key }) => key).filter((key) => key !== shown.key),
    );
    if ("error" in amount) errors["amount"] = amount.error;
    if (!(pack.units > 0)) errors["units"] = "Enter an amount above 0.";
    if (!((pack.expiresAfterDays ?? 1) > 0)) errors["days"] = "Enter at least 1, or nothing.";
    if (Object.keys(errors).length > 0) return errors;
    await save(pack);
    return null;
  }

  const deletePack = (): Promise<void> => remove({ key: deleted.key }).then(() => toast.done("Pack deleted"));

  const columns: Column<Pack>[] = [
    { name: "Grants", cell: ({ units, feature }) => formatNamedAmount(units, unitName(feature)) },
    { name: "Price", isNumber: true, cell: ({ amount, currency }) => formatMoney(amount, currency) },
    {
      name: "Expires",
      cell: ({ expiresAfterDays: days }) =>
        days === undefined ? "Never" : `After ${formatCount(days, "day")}`,
    },
  ];
  return (
    <Panel
      id="packs"
      title="Packs"
      about="Prepaid units that customers can buy."
      docs="stripe#sell-packs"
      aside={<Button onClick={() => setEditing({ ...NEW_PACK, feature: sold })}>Add pack</Button>}
    >
      {packs === undefined ? (
        <Loading what="packs" />
      ) : packs.length === 0 ? (
        <EmptyState icon={CreditCard} title="No packs" />
      ) : (
        <Table
          label="Packs"
          columns={keyAndNameColumns({ edit: setEditing, remove: setDeleting }, ...columns)}
          rows={packs}
          keyOf={({ key }) => key}
        />
      )}
      <FieldsDialog
        title={shown.key ? "Edit pack" : "Add pack"}
        isOpen={editing !== undefined}
        onClose={() => setEditing(undefined)}
        submit={submit}
        record={packs?.find(({ key }) => key === shown.key)}
      >
        {(errors) => <PackFields pack={shown} errors={errors} />}
      </FieldsDialog>
      <ConfirmDialog
        title={`Delete ${deleted.name}?`}
        confirm="Delete pack"
        isOpen={deleting !== undefined}
        onClose={() => setDeleting(undefined)}
        action={deletePack}
      >
        Customers can no longer buy it. They keep the units that they bought, and an open Checkout can still
        be paid.
      </ConfirmDialog>
    </Panel>
  );
}

function PackFields({ pack, errors }: { pack: Pack; errors: FieldErrors }): ReactNode {
  const features = useFeatures().filter(({ key }) => key !== FEATURE_CLICKS);
  const [feature, setFeature] = useState(pack.feature);
  const unit = useFeatureUnit()(feature);
  const [units, setUnits] = useState(amountText(pack.units || null, unit));
  const [days, setDays] = useState(String(pack.expiresAfterDays ?? ""));
  return (
    <>
      <KeyAndName key={pack?.key} value={pack} errors={errors} />
      <div className="grid grid-cols-2 items-start gap-4">
        <SelectField
          label="Feature"
          name="feature"
          value={feature}
          onChange={({ target }) => setFeature(target.value)}
        >
          {features.map(({ key, name }) => (
            <option key={key} value={key}>
              {name}
            </option>
          ))}
        </SelectField>
        <AmountField
          label="Amount"
          name="units"
          value={units}
          unit={unit}
          error={errors["units"]}
          onChange={({ target }) => setUnits(target.value)}
        />
        <TextField
          label="Price"
          name="amount"
          inputMode="decimal"
          autoComplete="off"
          defaultValue={pack.amount}
          error={errors["amount"]}
        />
        <TextField
          label="Currency"
          name="currency"
          placeholder="e.g. USD"
          autoComplete="off"
          defaultValue={pack.currency}
        />
      </div>
      <UnitsField
        label="Days until the units expire"
        name="days"
        placeholder="Never"
        value={days}
        error={errors["days"]}
        onChange={({ target }) => setDays(target.value)}
      />
    </>
  );
}
