"use client";

import { useMutation, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { Refundable } from "../../../../convex/model/statements/refundable.ts";
import { formatNamedAmount } from "../../../../lib/shared/unit-text.ts";
import { cycleMonth } from "../../../components/billing/cycle-text.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { EntryKind } from "../../../components/entries/entry-list.tsx";
import { Button } from "../../../components/ui/button.tsx";
import { FormDialog, readFormText } from "../../../components/forms/form-dialog.tsx";
import { SearchField } from "../../../components/lists/list-controls.tsx";
import { CheckboxField } from "../../../components/ui/field.tsx";
import { Notice } from "../../../components/ui/notice.tsx";
import { Loading } from "../../../components/ui/states.tsx";
import { LocalTimestamp } from "../../../components/ui/time.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import { chargeText } from "../../calls/charge-text.tsx";

interface Props {
  readonly accountId: string;
  readonly cycle: string;
  readonly isSubscriber: boolean;
}

/** The job or event to offer, already selected. `key` is a job's id or an event's key. */
export interface RefundedEntry {
  readonly entryId: string;
  readonly key: string;
}

type DialogProps = Props & { readonly target?: RefundedEntry };

export function Refund(props: Props): ReactNode {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <Button onClick={() => setIsOpen(true)}>Refund</Button>
      <RefundDialog {...props} isOpen={isOpen} onClose={() => setIsOpen(false)} />
    </>
  );
}

/** Without a `target`, the dialog lists the newest jobs and events of the cycle. */
export function RefundDialog(props: DialogProps & { isOpen: boolean; onClose: () => void }): ReactNode {
  const refund = useMutation(api.dashboard.customerCredits.refund);
  const unitName = useFeatureUnit();

  async function submit(form: FormData): Promise<string | null> {
    if (!form.has("entryId")) return "Select a job or event.";
    const grantsClosedUnits = form.has("grantsClosedUnits");
    const result = await refund({
      accountId: props.accountId,
      entryId: readFormText(form, "entryId"),
      grantsClosedUnits,
    });
    const amount = formatNamedAmount(result.refund.refundedUnits, unitName(result.refund.feature));
    const granted = grantsClosedUnits ? ", with a grant" : "";
    toast.done(result.replayed ? `Already refunded ${amount}` : `Refunded ${amount}${granted}`);
    return null;
  }

  return (
    <FormDialog
      title="Refund usage"
      submitLabel="Refund"
      isOpen={props.isOpen}
      onClose={props.onClose}
      submit={submit}
    >
      <Choices key={props.target?.entryId} {...props} />
    </FormDialog>
  );
}

function Choices({ accountId, cycle, isSubscriber, target }: DialogProps): ReactNode {
  const [key, setKey] = useState(target?.key ?? "");
  const rows = useQuery(api.dashboard.customerCredits.refundable, { accountId, cycle, key });
  const unitName = useFeatureUnit();
  const [chosenId, setChosenId] = useState(target?.entryId);
  const chosen = rows?.find(({ entryId, isRefunded }) => entryId === chosenId && !isRefunded);
  return (
    <>
      <p className="text-sm text-muted">
        Returns the units of one job or event and removes their charge from the statement. This cannot be
        undone. To refund clicks, use the Short links tab.
        {isSubscriber &&
          " If Stripe has received it, later usage in the cycle offsets it. The rest is credited on a subscriber's next invoice, or else gets a review."}
      </p>
      <div hidden={target !== undefined}>
        <SearchField
          label="Job or event key"
          placeholder="Full key or job ID…"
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
        className="flex max-h-[30dvh] flex-col gap-1.5 overflow-y-auto text-sm empty:hidden"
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
              checked={row === chosen}
              onChange={() => setChosenId(row.entryId)}
              className="accent-accent"
            />
            <span className="min-w-0 flex-1 text-xs">
              <span className="block truncate">
                {row.jobId === null ? "Event" : "Job"}{" "}
                <span className="font-mono">{row.jobId ?? row.key}</span>
              </span>
              {row.jobId !== null && <span className="block truncate font-mono text-muted">{row.key}</span>}
              <EntryKind entry={row} />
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
      {chosen !== undefined && chosen.closedUnits > 0 && <ClosedUnits key={chosen.entryId} row={chosen} />}
    </>
  );
}

function ClosedUnits({ row: { closedUnits, feature, rollsOver } }: { row: Refundable }): ReactNode {
  const amount = formatNamedAmount(closedUnits, useFeatureUnit()(feature));
  // A grant beside units that roll over would return them twice.
  if (rollsOver)
    return (
      <Notice isAnnounced tone="warn" title={`The customer may not get all ${amount} back`}>
        They return to a closed cycle, and roll over only up to the plan's maximum. Grant any that are missing
        from the balance afterwards.
      </Notice>
    );
  return (
    <Notice
      isAnnounced
      tone="warn"
      title={`The customer does not get ${amount} back`}
      next={
        <CheckboxField name="grantsClosedUnits" label={`Grant ${amount}, prepaid and without an expiry`} />
      }
    >
      Included usage returns to its own cycle, which has closed.
    </Notice>
  );
}
