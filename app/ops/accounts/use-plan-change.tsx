"use client";

import { useMutation } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { ChangedCustomer } from "../../../convex/model/customers/changeEffects.ts";
import { formatMoney, sum, times } from "../../../lib/billing/money.ts";
import { CheckField } from "../../components/field.tsx";
import { FormDialog } from "../../components/form-dialog.tsx";
import { formatInstant } from "../../components/format.ts";
import { toast } from "../../components/toast.tsx";
import { useKept } from "../../components/use-kept.ts";

interface ChangeRequest {
  readonly change: { accountId: string; plan?: string | null; seats?: number; correctFee?: true };
  /** The title of the confirmation, and the message after the change. */
  readonly question: string;
  readonly done: string;
}

interface Previewed extends ChangeRequest {
  readonly result: ChangedCustomer;
  /** The result with `correctFee`, if the change leaves a higher fee owed. */
  readonly corrected: ChangedCustomer | null;
}

/** Changes a local plan or seats. If that changes the total or has a warning, `confirmation` asks first. */
export function usePlanChange(): {
  request: (request: ChangeRequest) => Promise<null>;
  confirmation: ReactNode;
} {
  const send = useMutation(api.dashboard.customer.changeLocalPlan);
  const [pending, setPending] = useState<Previewed>();
  const shown = useKept(pending);

  async function apply({ change, done }: ChangeRequest, correctFee: boolean): Promise<null> {
    await send({ correctFee, ...change });
    toast.done(done);
    return null;
  }

  async function request(wanted: ChangeRequest): Promise<null> {
    const { change } = wanted;
    const result = await send({ ...change, dryRun: true });
    const { totalBefore, totalAfter } = result.preview ?? {};
    const isSameTotal = totalBefore && totalAfter && Number(totalBefore) === Number(totalAfter);
    if (isSameTotal && result.warnings.length === 0 && !change.correctFee) return await apply(wanted, false);
    const canCorrect = !change.correctFee && result.warnings.some(({ code }) => code === "fee_still_owed");
    setPending({
      ...wanted,
      result,
      corrected: canCorrect ? await send({ ...change, correctFee: true, dryRun: true }) : null,
    });
    return null;
  }

  const confirmation = shown !== undefined && (
    <FormDialog
      title={shown.question}
      submitLabel="Confirm"
      isOpen={pending !== undefined}
      onClose={() => setPending(undefined)}
      submit={(form) => apply(shown, form.has("correctFee"))}
    >
      <Effects {...shown} />
    </FormDialog>
  );
  return { request, confirmation };
}

function Effects({ change, result, corrected }: Previewed): ReactNode {
  const [isMistake, setIsMistake] = useState(false);
  const { preview, warnings } = (isMistake && corrected) || result;
  const stillOwed =
    isMistake || change.correctFee
      ? "The customer still owes a higher fee from before its last rise. Credit that with an adjustment."
      : "The customer still owes the higher fee until this cycle ends.";
  return (
    <>
      {corrected !== null && (
        <CheckField
          name="correctFee"
          label="The higher fee was a mistake: correct it"
          checked={isMistake}
          onChange={({ target }) => setIsMistake(target.checked)}
        />
      )}
      <div role="status" className="flex flex-col gap-2 text-sm">
        {preview !== undefined && <p className="font-medium">{totalsText(preview)}</p>}
        {preview?.correctedFromMs !== undefined && (
          <p className="text-muted">
            The fee is corrected from {formatInstant(preview.correctedFromMs)}. Cycles that have closed need
            an adjustment.
          </p>
        )}
        {warnings.map(({ code, message }) => (
          <p key={code} className="text-warn">
            {code === "fee_still_owed" ? stillOwed : `${message}.`}
          </p>
        ))}
      </div>
    </>
  );
}

function totalsText({ currency, totalBefore, totalAfter }: NonNullable<ChangedCustomer["preview"]>): string {
  if (totalBefore === null || totalAfter === null)
    return "This cycle's total is unknown, because it has two currencies or a price that only Stripe knows. A higher fee is prorated from now.";
  if (currency === null) return "This cycle has no charges.";
  const money = (amount: string): string => formatMoney(amount, currency);
  const added = sum([totalAfter, times(totalBefore, -1)]);
  if (added === "0") return `This cycle's total stays at ${money(totalAfter)}.`;
  const movement = Number(added) > 0 ? `rises by ${money(added)}` : `falls by ${money(times(added, -1))}`;
  return `This cycle's total ${movement}, from ${money(totalBefore)} to ${money(totalAfter)}.`;
}
