"use client";

import { useMutation, useQuery } from "convex/react";
import { type FormEvent, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { OVERDUE_BLOCK_DAYS_DEFAULT, OVERDUE_BLOCK_DAYS_MAX } from "../../../lib/rules/gate/overdue.ts";
import { Button } from "../../components/ui/button.tsx";
import { ConfirmDialog } from "../../components/forms/dialog.tsx";
import { CheckboxField } from "../../components/ui/field.tsx";
import { Panel } from "../../components/ui/panel.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { toast } from "../../components/ui/toast.tsx";
import { parseUnitsOrNaN } from "../../components/forms/parse-units.ts";
import { UnitsField } from "../../components/forms/units-field.tsx";
import { AdminOnly, useIsReadOnly } from "../../components/forms/read-only.tsx";

/** Sets whether customers with an overdue invoice may start new jobs. */
export function OverduePanel() {
  const settings = useQuery(api.settings.get, {});
  return (
    <Panel
      id="overdue"
      title="Overdue invoices"
      about="After the grace period, overage stops, and a plan whose fee is unpaid is withheld. A Stripe customer that has never paid gets no grace period."
    >
      {settings === undefined ? (
        <Loading what="the setting" rows={2} />
      ) : (
        <OverdueForm key={String(settings.overdueBlockDays)} {...settings} />
      )}
    </Panel>
  );
}

function OverdueForm({
  overdueBlockDays: days,
  blocksKindeCustomers,
}: {
  overdueBlockDays: number | null;
  blocksKindeCustomers: boolean;
}) {
  const setDays = useMutation(api.settings.setOverdueBlockDays);
  const isReadOnly = useIsReadOnly();
  const [blocks, setBlocks] = useState(days !== null);
  const [text, setText] = useState(String(days ?? OVERDUE_BLOCK_DAYS_DEFAULT));
  const [isConfirmOpen, setIsConfirmOpen] = useState(false);
  const number = parseUnitsOrNaN(text);
  const isValid = number <= OVERDUE_BLOCK_DAYS_MAX;
  const next = blocks ? number : null;
  const isDefault = days !== null && !blocksKindeCustomers;
  const isSame = next === days && !isDefault;

  function onSubmit(event: FormEvent) {
    event.preventDefault();
    if (!isSame && (isValid || !blocks)) setIsConfirmOpen(true);
  }

  return (
    <form onSubmit={onSubmit} className="flex flex-col items-start gap-4">
      <CheckboxField
        label="Stop credit for overdue customers"
        checked={blocks}
        disabled={isReadOnly}
        onChange={(event) => setBlocks(event.target.checked)}
      />
      {blocks && (
        <UnitsField
          label="Grace period (days)"
          value={text}
          disabled={isReadOnly}
          onChange={(event) => setText(event.target.value)}
          error={isValid ? undefined : `Enter a whole number from 0 to ${OVERDUE_BLOCK_DAYS_MAX}.`}
          className="w-56"
        />
      )}
      {isDefault && blocks && (
        <p className="text-sm text-muted">
          This default stops only Stripe's customers. Save it to stop Kinde's too.
        </p>
      )}
      <AdminOnly>
        <Button type="submit" look="primary" disabled={isSame || (blocks && !isValid)}>
          Save
        </Button>
      </AdminOnly>
      <ConfirmDialog
        isOpen={isConfirmOpen}
        onClose={() => setIsConfirmOpen(false)}
        title={next === null ? "Keep credit for overdue customers?" : "Stop credit for overdue customers?"}
        confirm="Apply to all accounts"
        cancel="Cancel"
        look="primary"
        action={async () => {
          await setDays({ days: next });
          toast.done("Saved", "The change applies to new jobs and is recorded in the audit log.");
        }}
      >
        <p>
          {next === null
            ? "Overdue invoices will no longer stop anything."
            : `Customers overdue by ${next} ${next === 1 ? "day" : "days"} or more keep only what they have paid for. Running jobs continue.`}
        </p>
      </ConfirmDialog>
    </form>
  );
}
