"use client";

import { useAction, useMutation, useQuery } from "convex/react";
import { type FormEvent, type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { CheckoutSettings } from "../../../lib/providers/stripe/checkout-settings.ts";
import { useRequest } from "../../components/forms/use-request.ts";
import { Button } from "../../components/ui/button.tsx";
import { CheckboxField, FormError } from "../../components/ui/field.tsx";
import { Notice } from "../../components/ui/notice.tsx";
import { Panel } from "../../components/ui/panel.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { toast } from "../../components/ui/toast.tsx";
import { AdminOnly, useIsReadOnly } from "../../components/forms/read-only.tsx";

const OPTIONS: readonly (readonly [keyof CheckoutSettings, label: string])[] = [
  ["automaticTax", "Calculate tax automatically (set up Stripe Tax first)"],
  ["collectTaxIds", "Collect tax IDs"],
  ["allowPromotionCodes", "Allow promotion codes"],
  ["invoicePacks", "Create an invoice for each pack"],
];

export function CheckoutPanel(): ReactNode {
  const stored = useQuery(api.settings.get, {})?.checkout;
  const save = useMutation(api.settings.save);
  const readTaxWarnings = useAction(api.billing.tax.warnings);
  const [untaxed, setUntaxed] = useState<string>();
  const isReadOnly = useIsReadOnly();
  // Only the edited options are sent, so saving does not overwrite another operator's changes to the other options.
  const [edits, setEdits] = useState<Partial<CheckoutSettings>>({});
  const { isBusy, error, send } = useRequest();

  async function submit(event: FormEvent): Promise<void> {
    event.preventDefault();
    await send(async () => {
      await save({ checkout: edits });
      setEdits({});
      toast.done("Checkout options saved");
      setUntaxed(edits.automaticTax ? (await readTaxWarnings({}))[0]?.message : undefined);
    });
  }

  return (
    <Panel
      id="checkout"
      title="Stripe Checkout"
      about="These apply to every new Checkout, from the API or the hosted page."
      docs="stripe#collect-vat-or-sales-tax"
    >
      {stored === undefined ? (
        <Loading what="the options" rows={4} />
      ) : (
        <form onSubmit={(event) => void submit(event)} className="flex flex-col items-start gap-4">
          {OPTIONS.map(([key, label]) => (
            <CheckboxField
              key={key}
              label={label}
              checked={edits[key] ?? stored[key]}
              disabled={isReadOnly || isBusy}
              onChange={({ target }) => setEdits({ ...edits, [key]: target.checked })}
            />
          ))}
          {untaxed !== undefined && (
            <Notice tone="warn" title="Tax applies only to new subscriptions" isAnnounced>
              {untaxed}.
            </Notice>
          )}
          <FormError error={error} />
          <AdminOnly>
            <Button type="submit" look="primary" isBusy={isBusy}>
              Save Checkout options
            </Button>
          </AdminOnly>
        </form>
      )}
    </Panel>
  );
}
