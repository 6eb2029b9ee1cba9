import { type ReactNode, useState } from "react";
import type { Feature } from "../../../lib/rules/billing/features.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { TextField } from "../../components/ui/field.tsx";
import type { Column } from "../../components/ui/table.tsx";
import type { FieldErrors } from "../../components/forms/fields-dialog.tsx";
import { withNameAndKey } from "./key-errors.ts";

/** The key and name fields, shared by the forms for features and packs. An empty key means that the item is new. */
export function KeyAndName({
  value,
  errors,
}: {
  value: Feature | undefined;
  errors: FieldErrors;
}): ReactNode {
  const [typed, setTyped] = useState(value ?? { key: "", name: "" });
  const isNew = !value?.key;
  return (
    <>
      <TextField
        label="Name"
        name="name"
        error={errors["name"]}
        maxLength={200}
        autoComplete="off"
        value={typed.name}
        onChange={({ target }) => setTyped(withNameAndKey(typed, target.value, isNew))}
      />
      <TextField
        label="Key"
        name="key"
        error={errors["key"]}
        maxLength={64}
        autoComplete="off"
        value={typed.key}
        onChange={({ target }) => setTyped({ ...typed, key: target.value })}
        readOnly={!isNew}
        hint="Used in API requests. It cannot be changed."
      />
    </>
  );
}

export function keyAndNameColumns<Row extends Feature>(
  {
    edit,
    editLabel = "Edit",
    remove,
    canRemove = () => true,
  }: {
    editLabel?: "Edit" | "View";
    edit: (row: Row) => void;
    remove?: (row: Row) => void;
    canRemove?: (row: Row) => boolean;
  },
  ...others: Column<Row>[]
): Column<Row>[] {
  return [
    { name: "Name", cell: ({ name }) => <span className="font-medium">{name}</span> },
    { name: "Key", cell: ({ key }) => <code className="font-mono text-xs">{key}</code> },
    ...others,
    {
      name: "Actions",
      isActions: true,
      cell: (row) => (
        <>
          <ActionButton size="sm" isRead={editLabel === "View"} run={() => edit(row)}>
            {editLabel}
            <span className="sr-only"> {row.name}</span>
          </ActionButton>
          {remove !== undefined && canRemove(row) && (
            <ActionButton size="sm" run={() => remove(row)}>
              Delete<span className="sr-only"> {row.name}</span>
            </ActionButton>
          )}
        </>
      ),
    },
  ];
}
