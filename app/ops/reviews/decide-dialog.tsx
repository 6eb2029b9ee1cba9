"use client";

import { useMutation } from "convex/react";
import { useId, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { Button } from "../../components/button.tsx";
import { Dialog, DialogActions } from "../../components/dialog.tsx";
import { FormError, SelectField, TextField } from "../../components/field.tsx";
import { formatInstant, formatUnits } from "../../components/format.ts";
import { toast } from "../../components/toast.tsx";
import { useSending } from "../../components/use-sending.ts";
import { consequenceOf, type Decision, DECISIONS, kindOf, notSignedText, type ReviewView } from "./words.ts";

const STRIPE_HINTS: Readonly<Record<string, string>> = {
  stripe_paused:
    "Reporting resumes from this total. Leave it empty to use the summary shown above, once there is one.",
  stripe_mismatch:
    "Enter the total shown above to send a shortfall again or offset an excess. Leave it empty to keep the difference.",
};
const LATE: readonly Decision[] = ["carry_over", "write_off", "accept"];

/** Asks for a decision, says what it will do, and does it. */
export function DecideDialog(props: {
  review: ReviewView;
  userId: string;
  isOpen: boolean;
  onClose: () => void;
}) {
  const { review, userId, isOpen, onClose } = props;
  const { late, read } = review;
  const decide = useMutation(api.reviews.decide);
  const [decision, setDecision] = useState<Decision | null>(late === null ? "accept" : null);
  // What was read is chosen already; a person may know better.
  const possible = late === null ? [] : [late.sentUnits, late.maybeSentUnits];
  const [chosen, setBilled] = useState(
    read !== null && possible.includes(read.totalUnits) ? String(read.totalUnits) : "",
  );
  // The review changes while it is looked at, and then a choice may not be one any more.
  const billed = possible.some((units) => String(units) === chosen) ? chosen : "";
  const [note, setNote] = useState("");
  const [stripeText, setStripeText] = useState("");
  const stripeHint = STRIPE_HINTS[review.kind];
  const stripeTotal = stripeText.trim();
  const sending = useSending<string>(onClose);

  const mustSayBilled = late !== null && late.maybeSentUnits !== null;
  const billedUnits = mustSayBilled && billed === "" ? null : Number(billed || (late?.sentUnits ?? 0));
  const missing =
    decision === null
      ? "Select a resolution."
      : mustSayBilled && billedUnits === null
        ? "Select the total that the provider billed."
        : late === null && note.trim() === ""
          ? "Enter a resolution note."
          : null;

  async function sign(): Promise<string | null> {
    if (missing !== null || decision === null) return missing;
    if (!/^\d{0,15}$/.test(stripeTotal)) return "Enter Stripe's total as a whole number, without separators.";
    const said = note.trim() === "" ? null : note.trim();
    const amount = mustSayBilled && billedUnits !== null ? { billedUnits } : {};
    const shown = late === null ? {} : { ledgerUnits: late.ledgerUnits };
    const answer = await decide({
      reviewId: review.id,
      decision,
      ...(said === null ? {} : { note: said }),
      ...amount,
      ...(stripeTotal === "" ? {} : { billedUnits: Number(stripeTotal) }),
      ...shown,
    });
    if (answer.kind === "refused") return `Could not resolve the review: ${answer.message}`;
    if (answer.kind === "not_found") return "Review not found.";
    const fault = notSignedText(answer.review, userId, said);
    if (fault !== null) return fault;
    toast.done(
      DECISIONS[decision].done,
      `${kindOf(review.kind).name}: resolved and recorded in the audit log.`,
    );
    return null;
  }

  const onDecide = () =>
    sending.send(sign, {
      noAnswer: "The request failed. Try again.",
      onDone: onClose,
      onLateFault: (fault) => toast.failed(`${kindOf(review.kind).name}: not resolved`, fault),
    });

  return (
    <Dialog
      isOpen={isOpen}
      onClose={sending.close}
      sending={sending}
      title={kindOf(review.kind).name}
      description={review.detail}
    >
      {late !== null && (
        <>
          {mustSayBilled && (
            <SelectField
              label="Total billed by the provider"
              hint={
                read === null
                  ? "The last report was not confirmed. Check with the provider or run a reconciliation."
                  : `The provider showed ${formatUnits(read.totalUnits)} on ${formatInstant(read.atMs)}.`
              }
              value={billed}
              onChange={(event) => setBilled(event.target.value)}
            >
              <option value="">Select a total…</option>
              <option value={late.sentUnits}>{formatUnits(late.sentUnits)} (last confirmed)</option>
              <option value={late.maybeSentUnits ?? 0}>
                {formatUnits(late.maybeSentUnits ?? 0)} (unconfirmed)
              </option>
            </SelectField>
          )}
          <Choices
            decision={decision}
            onChoose={setDecision}
            consequence={(one) =>
              billedUnits === null
                ? "Select the billed total first."
                : consequenceOf(
                    one,
                    late.ledgerUnits,
                    billedUnits,
                    review.isAgreementInForce,
                    late.acceptedUnits,
                  )
            }
          />
        </>
      )}
      {stripeHint !== undefined && (
        <TextField
          label="Total at Stripe (optional)"
          hint={stripeHint}
          inputMode="numeric"
          value={stripeText}
          onChange={(event) => setStripeText(event.target.value)}
        />
      )}
      {late === null && stripeHint === undefined && (
        <p className="text-sm">Resolving saves your note without changing the ledger or the provider.</p>
      )}
      <TextField
        label={late === null ? "Resolution note" : "Note (optional)"}
        value={note}
        maxLength={2_000}
        onChange={(event) => setNote(event.target.value)}
      />
      <FormError error={sending.fault} />
      <DialogActions>
        <Button onClick={sending.close} disabled={sending.isHeld}>
          Close
        </Button>
        <Button look="primary" isBusy={sending.isBusy} onClick={() => void onDecide()}>
          {decision === null ? "Resolve" : late === null ? "Resolve" : DECISIONS[decision].name}
        </Button>
      </DialogActions>
    </Dialog>
  );
}

function Choices(props: {
  decision: Decision | null;
  onChoose: (decision: Decision) => void;
  consequence: (decision: Decision) => string;
}) {
  const name = useId();
  return (
    <fieldset className="flex flex-col gap-2">
      <legend className="mb-2 text-sm font-medium">Resolution</legend>
      {LATE.map((one) => (
        <div
          key={one}
          className="relative flex gap-3 rounded-lg border border-line p-3 text-sm has-checked:border-accent has-checked:bg-accent-soft"
        >
          <input
            type="radio"
            id={`${name}-${one}`}
            name={name}
            value={one}
            checked={props.decision === one}
            onChange={() => props.onChoose(one)}
            aria-describedby={`${name}-${one}-does`}
            className="mt-0.5 size-4 shrink-0 accent-accent"
          />
          <div className="flex flex-col gap-0.5">
            {/* The whole card takes the click. */}
            <label
              htmlFor={`${name}-${one}`}
              className="cursor-pointer font-medium after:absolute after:inset-0"
            >
              {DECISIONS[one].name}
            </label>
            <p id={`${name}-${one}-does`}>{props.consequence(one)}</p>
          </div>
        </div>
      ))}
    </fieldset>
  );
}
