"use client";

import { useAction, useMutation } from "convex/react";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { ReviewDecision } from "../../../lib/rules/reviews/kind.ts";
import { withUnitsNote } from "../../../lib/shared/unit-text.ts";
import { useFeatureUnit, useFigure } from "../../components/billing/use-features.ts";
import { parseUnitsOrNaN } from "../../components/forms/parse-units.ts";
import { UnitsField } from "../../components/forms/units-field.tsx";
import { Button } from "../../components/ui/button.tsx";
import { Dialog, DialogActions } from "../../components/forms/dialog.tsx";
import { FormError, SelectField, TextField } from "../../components/ui/field.tsx";
import { formatInstant } from "../../components/ui/format.ts";
import { toast } from "../../components/ui/toast.tsx";
import { useRequest } from "../../components/forms/use-request.ts";
import { usePlanName } from "../accounts/customer-cells.tsx";
import {
  correctionAmount,
  correctionChoices,
  type DifferenceChoice,
  differenceChoicesOf,
  summarizeReview,
} from "./amounts.ts";
import { Choices } from "./choices.tsx";
import {
  describeLateUsageDecision,
  DECISION_LABELS,
  LATE_USAGE_DECISIONS,
  alreadyResolvedText,
  OVERRIDE_CHOICES,
  resolutionEffectOf,
  type ReviewView,
} from "./labels.ts";

const ACCEPT_CHOICE = {
  value: "accept",
  name: DECISION_LABELS.accept.name,
  consequence: "Sends nothing to Stripe. Only a further difference opens another review.",
} as const;

/** Lets an operator choose how to resolve a review, explains the consequence, and submits the decision. */
export function ResolveReviewDialog(props: {
  review: ReviewView;
  userId: string;
  isOpen: boolean;
  onClose: () => void;
}) {
  const { review, userId, isOpen, onClose } = props;
  const { late, read } = review;
  const decide = useMutation(api.reviews.decide);
  const correct = useAction(api.billing.invoiceReader.correct);
  const corrections = correctionChoices(review);
  const isOwnLimits = review.kind === "own_limits";
  const [decision, setDecision] = useState<ReviewDecision | null>(
    late === null && !isOwnLimits && corrections.length === 0 ? "accept" : null,
  );
  // The operator must choose which of two sent totals the provider billed. Preselect the total that was read from the
  // provider.
  const possible = late === null ? [] : [late.sentUnits, late.maybeSentUnits];
  const [chosen, setBilled] = useState(
    read !== null && possible.includes(read.totalUnits) ? String(read.totalUnits) : "",
  );
  // The review can change while the dialog is open, so discard a selection that is no longer an option.
  const billed = possible.some((units) => String(units) === chosen) ? chosen : "";
  const [note, setNote] = useState("");
  const [stripeText, setStripeText] = useState("");
  const planName = usePlanName();
  const unitName = useFeatureUnit();
  const [unit, figure] = [unitName(review.feature ?? ""), useFigure(review.feature ?? "")];
  const stripeTotal = stripeText.trim() === "" ? undefined : parseUnitsOrNaN(stripeText);
  const gapChoices = differenceChoicesOf(review.difference, unitName);
  const [gapChoice, setGapChoice] = useState<DifferenceChoice["value"] | null>(null);
  const gap = gapChoices.find(({ value }) => value === gapChoice);
  const needsNote = late === null && !isOwnLimits && gapChoices.length === 0 && decision === "accept";
  const sending = useRequest(onClose);

  const mustSayBilled = late !== null && late.maybeSentUnits !== null;
  const billedUnits = mustSayBilled && billed === "" ? null : Number(billed || (late?.sentUnits ?? 0));
  const missing =
    decision === null || (gapChoices.length > 0 && gap === undefined)
      ? "Select a resolution."
      : mustSayBilled && billedUnits === null
        ? "Select the total that the provider billed."
        : needsNote && note.trim() === ""
          ? "Enter a resolution note."
          : null;

  async function sign(): Promise<string | null> {
    if (missing !== null || decision === null) return missing;
    if (Number.isNaN(stripeTotal)) return "Enter Stripe's total as a whole number.";
    const noteText = note.trim() || (gap?.name ?? null);
    const providerUnits = gap?.billedUnits ?? stripeTotal;
    const amount = mustSayBilled && billedUnits !== null ? { billedUnits } : {};
    const shown = late === null ? {} : { ledgerUnits: late.ledgerUnits };
    const request = { reviewId: review.id, ...(noteText === null ? {} : { note: noteText }) };
    const result =
      decision === "correct"
        ? await correct({ ...request, amount: correctionAmount(review) ?? "0" })
        : await decide({
            ...request,
            decision,
            ...amount,
            ...(providerUnits === undefined ? {} : { billedUnits: providerUnits }),
            ...shown,
          });
    if (result.kind === "refused")
      return `Could not resolve the review: ${withUnitsNote(result.message, unit)}`;
    if (result.kind === "not_found") return "Review not found.";
    const error = alreadyResolvedText(result.review, userId, noteText);
    if (error !== null) return error;
    toast.done(
      late === null && decision !== "correct" ? "Resolved" : DECISION_LABELS[decision].done,
      `${review.name}: resolved and recorded in the audit log.`,
    );
    return null;
  }

  const onDecide = () => sending.send(sign, { onDone: onClose, failure: `${review.name}: not resolved` });

  return (
    <Dialog
      isOpen={isOpen}
      onClose={sending.close}
      sending={sending}
      title={review.name}
      description={summarizeReview(review, unitName, planName)}
    >
      {late !== null && (
        <>
          {mustSayBilled && (
            <SelectField
              label="Total billed by the provider"
              hint={
                read === null
                  ? "The last report was not confirmed. Check with the provider or run a reconciliation."
                  : `The provider showed ${figure(read.totalUnits)} on ${formatInstant(read.atMs)}.`
              }
              value={billed}
              onChange={(event) => setBilled(event.target.value)}
            >
              <option value="">Select a total…</option>
              <option value={late.sentUnits}>{figure(late.sentUnits)} (last confirmed)</option>
              <option value={late.maybeSentUnits ?? 0}>
                {figure(late.maybeSentUnits ?? 0)} (unconfirmed)
              </option>
            </SelectField>
          )}
          <Choices
            value={decision}
            onChoose={setDecision}
            choices={[
              ...corrections,
              ...LATE_USAGE_DECISIONS.map((one) => ({
                value: one,
                name: DECISION_LABELS[one].name,
                consequence:
                  billedUnits === null
                    ? "Select the billed total first."
                    : describeLateUsageDecision(
                        one,
                        late.ledgerUnits,
                        billedUnits,
                        review.carryOverObstacles.find((each) => each.billedUnits === billedUnits)?.reason,
                        unit,
                        late.acceptedUnits,
                      ),
              })),
            ]}
          />
        </>
      )}
      {late === null && corrections.length > 0 && (
        <Choices choices={[...corrections, ACCEPT_CHOICE]} value={decision} onChoose={setDecision} />
      )}
      {isOwnLimits && <Choices choices={OVERRIDE_CHOICES} value={decision} onChoose={setDecision} />}
      {gapChoices.length > 0 && <Choices choices={gapChoices} value={gapChoice} onChoose={setGapChoice} />}
      {review.kind === "stripe_mismatch" && gapChoices.length === 0 && (
        <p className="text-sm">
          Stripe&apos;s last summary includes recent events. Reconcile again in an hour, then resolve this
          review.
        </p>
      )}
      {review.kind === "stripe_paused" && (
        // The operator copies this figure from Stripe, which shows whole units.
        <UnitsField
          label="Total at Stripe (optional)"
          hint="In whole units, as Stripe shows it. Reporting resumes from this total. Leave it empty to use the summary shown above, once there is one."
          value={stripeText}
          onChange={(event) => setStripeText(event.target.value)}
        />
      )}
      {needsNote && corrections.length === 0 && review.kind !== "stripe_mismatch" && (
        <p className="text-sm">{resolutionEffectOf(review.kind)}</p>
      )}
      <TextField
        label={needsNote ? "Resolution note" : "Note (optional)"}
        value={note}
        maxLength={2_000}
        onChange={(event) => setNote(event.target.value)}
      />
      <FormError error={sending.error} />
      <DialogActions>
        <Button onClick={sending.close} disabled={sending.mustStayOpen}>
          Close
        </Button>
        <Button look="primary" isBusy={sending.isBusy} onClick={() => void onDecide()}>
          {decision === null || (late === null && decision !== "correct")
            ? "Resolve"
            : DECISION_LABELS[decision].name}
        </Button>
      </DialogActions>
    </Dialog>
  );
}
