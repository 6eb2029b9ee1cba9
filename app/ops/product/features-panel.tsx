"use client";

import { useMutation } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import type { Feature } from "../../../lib/billing/features.ts";
import { Button } from "../../components/button.tsx";
import { FormDialog, formText } from "../../components/form-dialog.tsx";
import { Panel } from "../../components/panel.tsx";
import { Table } from "../../components/table.tsx";
import { useFeatures } from "../../components/use-features.ts";
import { useKept } from "../../components/use-kept.ts";
import { KeyAndName, keyAndNameColumns } from "./key-and-name.tsx";

export function FeaturesPanel(): ReactNode {
  const features = useFeatures();
  const save = useMutation(api.catalog.putFeature);
  const [editing, setEditing] = useState<Feature>();
  const shown = useKept(editing);

  async function submit(form: FormData): Promise<string | null> {
    const key = formText(form, "key");
    if (key !== shown?.key && features.some((feature) => feature.key === key))
      return "A feature with this key already exists.";
    await save({ key, name: formText(form, "name") });
    return null;
  }

  return (
    <Panel
      id="features"
      title="Features"
      about="With Kinde, use the same keys as in your plans there."
      aside={<Button onClick={() => setEditing({ key: "", name: "" })}>Add feature</Button>}
    >
      <Table
        label="Features"
        columns={keyAndNameColumns<Feature>(setEditing)}
        rows={features}
        keyOf={({ key }) => key}
      />
      <FormDialog
        title={shown?.key ? "Edit feature" : "Add feature"}
        isOpen={editing !== undefined}
        onClose={() => setEditing(undefined)}
        submit={submit}
      >
        <KeyAndName value={shown} />
      </FormDialog>
    </Panel>
  );
}
