"use client";

import { useMutation, useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import {
  type Adjustment,
  isReversal,
  REASON_LENGTH_MAX,
} from "../../../../lib/rules/statements/adjustments.ts";
import { formatMoney, multiplyPrice } from "../../../../lib/rules/billing/money.ts";
import { parseAmountInput } from "../../../../lib/rules/dashboard/typed-price.ts";
import { totalText } from "../../../components/statements/statement-lines.tsx";
import { Button } from "../../../components/ui/button.tsx";
import { cycleMonth } from "../../../components/billing/cycle-text.ts";
import { Dialog, DialogActions } from "../../../components/forms/dialog.tsx";
import { ExternalLink } from "../../../components/ui/external-link.tsx";
import { SelectField, TextField } from "../../../components/ui/field.tsx";
import { FormDialog, readFormText } from "../../../components/forms/form-dialog.tsx";
import { toast } from "../../../components/ui/toast.tsx";
import type { AccountView, CustomerDetailsView } from "./views.ts";
import { DialogButton, type DialogState } from "./detail.tsx";
import { newManualIdempotencyKey } from "./grant-credits.tsx";

interface Props {
  readonly account: AccountView;
  readonly details: CustomerDetailsView;
  /** The cycle whose statement is on the screen. */
  readonly cycle: string;
  /** Opens the dialog that grants credits. Undefined for a deleted customer. */
  readonly onGrant: (() => void) | undefined;
}

export function AdjustStatement(props: Props): ReactNode {
  const adjust = useMutation(api.statements.adjust);
  const [isOpen, setIsOpen] = useState(false);
  const [isAdvising, setIsAdvising] = useState(false);
  // The idempotency key is kept until the adjustment is confirmed, so that a retry cannot add it twice.
  const [key, setKey] = useState(newManualIdempotencyKey);

  async function submit(form: FormData): Promise<string | null> {
    const currency = readFormText(form, "currency").toUpperCase();
    const read = parseAmountInput(readFormText(form, "amount"), currency);
    if ("error" in read) return read.error;
    const isCredit = readFormText(form, "type") === "credit";
    const amount = multiplyPrice(read.price, isCredit ? -1 : 1);
    const { adjustment } = await adjust({
      accountId: props.account.id,
      key,
      cycle: readFormText(form, "cycle"),
      amount,
      currency,
      reason: readFormText(form, "reason"),
    });
    setKey(newManualIdempotencyKey());
    toast.done(
      `${isCredit ? "Credited" : "Charged"} ${formatMoney(read.price, currency)}`,
      adjustment.collector && "Stripe puts it on the next invoice.",
    );
    return null;
  }

  return (
    <>
      <Button onClick={() => (props.details.buysOnlyPacks ? setIsAdvising : setIsOpen)(true)}>
        Adjust statement
      </Button>
      <PackAdvice
        {...props}
        isOpen={isAdvising}
        onClose={() => setIsAdvising(false)}
        onAdjust={() => setIsOpen(true)}
      />
      <FormDialog
        title="Adjust a statement"
        submitLabel="Add adjustment"
        isOpen={isOpen}
        onClose={() => setIsOpen(false)}
        submit={submit}
      >
        <Fields {...props} />
      </FormDialog>
    </>
  );
}

/** Comes before the adjustment's form if the customer buys only packs, and offers what does reach the customer. */
function PackAdvice(props: Props & DialogState & { onAdjust: () => void }): ReactNode {
  const { details, isOpen, onClose, onGrant } = props;
  const leaveFor = (next: () => void) => (): void => {
    onClose();
    next();
  };
  return (
    <Dialog isOpen={isOpen} onClose={onClose} isForReading title="This customer buys only packs">
      <p className="text-sm text-muted">
        Stripe charges each pack when it is bought. No invoice follows, so nothing would pay out or collect an
        adjustment. To give something back, grant credits, or refund the pack in Stripe.
      </p>
      <p className="text-sm">
        <ExternalLink href={`${details.stripeUrl}customers/${details.customer?.stripeCustomerId}`}>
          Refund a pack in Stripe
        </ExternalLink>
      </p>
      <DialogActions>
        <Button onClick={leaveFor(props.onAdjust)}>Adjust anyway</Button>
        {onGrant !== undefined && (
          <Button look="primary" onClick={leaveFor(onGrant)}>
            Grant credits
          </Button>
        )}
      </DialogActions>
    </Dialog>
  );
}

function Fields({ account, details, cycle: shown }: Props): ReactNode {
  const accountId = account.id;
  const [cycle, setCycle] = useState(shown);
  const [currency, setCurrency] = useState<string>();
  const statement = useQuery(api.statements.ofAccount, { accountId, cycle });
  return (
    <>
      <div className="grid grid-cols-2 items-start gap-4">
        <TextField label="Amount" name="amount" inputMode="decimal" autoComplete="off" required />
        <TextField
          label="Currency"
          name="currency"
          required
          value={currency ?? statement?.currency ?? details.plan?.currency ?? ""}
          onChange={({ target }) => setCurrency(target.value)}
        />
        <SelectField label="Type" name="type" hint="A credit lowers the total.">
          <option value="credit">Credit</option>
          <option value="charge">Charge</option>
        </SelectField>
        <SelectField
          label="Cycle"
          name="cycle"
          hint={`Total: ${statement === undefined ? "…" : (totalText(statement) ?? "none")}`}
          value={cycle}
          onChange={({ target }) => setCycle(target.value)}
        >
          <option value={account.cycle.name}>This cycle</option>
          {account.earlierCycles.map((name) => (
            <option key={name} value={name}>
              {cycleMonth(name)}
            </option>
          ))}
        </SelectField>
      </div>
      <TextField
        label="Reason"
        name="reason"
        required
        maxLength={REASON_LENGTH_MAX}
        hint={
          statement?.invoicing === undefined
            ? "The customer sees this on its statement. You collect or pay the amount yourself."
            : "The customer sees this on its statement and invoice. Stripe puts the amount on the next invoice."
        }
      />
    </>
  );
}

/**
 * A button that reverses a statement adjustment. `all` lists the cycle's adjustments. The reversal's idempotency key
 * identifies the adjustment by its position in `all`. That is safe because existing adjustments never change.
 */
export function ReverseAdjustment({
  accountId,
  adjustment,
  all,
}: {
  accountId: string;
  adjustment: Adjustment;
  all: readonly Adjustment[];
}): ReactNode {
  const adjust = useMutation(api.statements.adjust);
  const { cycle, currency } = adjustment;
  const key = `reversal_${cycle}_${all.indexOf(adjustment) + 1}`;
  const amount = multiplyPrice(adjustment.amount, -1);
  if (all.some((each) => each.key === key)) return <span className="text-muted">Reversed</span>;
  if (!isReversal(all, { amount, currency })) return null;

  async function submit(): Promise<null> {
    const full = `Reversed: ${adjustment.reason}`;
    await adjust({
      accountId,
      key,
      cycle,
      amount,
      currency,
      reason: full.length > REASON_LENGTH_MAX ? "Reversal" : full,
    });
    toast.done("Adjustment reversed");
    return null;
  }

  return (
    <DialogButton label="Reverse">
      {(dialog) => (
        <FormDialog {...dialog} title="Reverse this adjustment?" submitLabel="Reverse" submit={submit}>
          <p className="text-sm text-muted">
            This adds {formatMoney(amount, currency)} to the statement of {cycleMonth(cycle)}. Both
            adjustments stay on it.
            {adjustment.collector && " If Stripe has the first, this one goes on the next invoice too."}
          </p>
        </FormDialog>
      )}
    </DialogButton>
  );
}
