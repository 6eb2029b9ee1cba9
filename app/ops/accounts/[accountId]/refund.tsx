"use client";

import { useMutation, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { formatNamedAmount } from "../../../../lib/shared/unit-text.ts";
import { cycleMonth } from "../../../components/billing/cycle-text.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { Button } from "../../../components/ui/button.tsx";
import { FormDialog, readFormText } from "../../../components/forms/form-dialog.tsx";
import { SearchField } from "../../../components/lists/list-controls.tsx";
import { Loading } from "../../../components/ui/states.tsx";
import { LocalTimestamp } from "../../../components/ui/time.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { chargeText } from "../../calls/charge-text.tsx";

interface Props {
  readonly accountId: string;
  readonly cycle: string;
  readonly isSubscriber: boolean;
}

export function Refund(props: Props): ReactNode {
  const refund = useMutation(api.dashboard.customerCredits.refund);
  const unitName = useFeatureUnit();
  const [isOpen, setIsOpen] = useState(false);

  async function submit(form: FormData): Promise<string | null> {
    if (!form.has("entryId")) return "Select a job or event.";
    const result = await refund({ accountId: props.accountId, entryId: readFormText(form, "entryId") });
    const amount = formatNamedAmount(result.refund.refundedUnits, unitName(result.refund.feature));
    toast.done(`${result.replayed ? "Already refunded" : "Refunded"} ${amount}`);
    return null;
  }

  return (
    <>
      <Button onClick={() => setIsOpen(true)}>Refund</Button>
      <FormDialog
        title="Refund usage"
        submitLabel="Refund"
        isOpen={isOpen}
        onClose={() => setIsOpen(false)}
        submit={submit}
      >
        <Choices {...props} />
      </FormDialog>
    </>
  );
}

function Choices({ accountId, cycle, isSubscriber }: Props): ReactNode {
  const [key, setKey] = useState("");
  const rows = useQuery(api.dashboard.customerCredits.refundable, { accountId, cycle, key });
  const unitName = useFeatureUnit();
  return (
    <>
      <p className="text-sm text-muted">
        Returns the units of one job or event and removes their charge from the statement. This cannot be
        undone. To refund clicks, use the Short links tab.
        {isSubscriber &&
          " If Stripe has received it, later usage in the cycle offsets it. The rest is credited on a subscriber's next invoice, or else gets a review."}
      </p>
      <div>
        <SearchField
          label="Job or event key"
          placeholder="Full key of an older job or event…"
          value={key}
          onSearch={setKey}
        />
      </div>
      {rows === undefined && <Loading what="usage" />}
      {rows?.length === 0 && (
        <p className="text-sm text-muted">
          {key === ""
            ? `No job or event in the ${cycleMonth(cycle)} cycle.`
            : "No finished job or event has this key."}
        </p>
      )}
      <div
        role="radiogroup"
        aria-label="Usage to refund"
        className="flex flex-col gap-1.5 text-sm empty:hidden"
      >
        {rows?.map((row) => (
          <label
            key={row.entryId}
            className="flex cursor-pointer items-center gap-3 rounded-md border border-line px-3 py-1.5 has-checked:border-accent has-disabled:cursor-default"
          >
            <input
              type="radio"
              name="entryId"
              value={row.entryId}
              disabled={row.isRefunded}
              className="accent-accent"
            />
            <span className="min-w-0 flex-1 text-xs">
              <span className="block truncate font-mono">{row.key}</span>
              <span className="text-muted">
                <LocalTimestamp ms={row.atMs} />
                {row.modelName !== null && <span className="block truncate">{row.modelName}</span>}
              </span>
            </span>

            <span className="text-right tabular-nums">
              {formatNamedAmount(row.units, unitName(row.feature))}
              <span className="block text-xs">Charge: {chargeText(row)}</span>
            </span>
          </label>
        ))}
      </div>
    </>
  );
}
