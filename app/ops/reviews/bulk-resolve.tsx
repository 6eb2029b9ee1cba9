"use client";

import { useAction, useConvex, useMutation } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { type Amounts, sumByKey } from "../../../lib/rules/dashboard/totals.ts";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { Button } from "../../components/ui/button.tsx";
import { Dialog, DialogActions } from "../../components/forms/dialog.tsx";
import { CheckboxField, FormError, TextField } from "../../components/ui/field.tsx";
import { formatCount, formatUnits } from "../../components/ui/format.ts";
import { toast } from "../../components/ui/toast.tsx";
import { useList } from "../../components/lists/use-list.ts";
import { useRequest } from "../../components/forms/use-request.ts";
import { usePlanName } from "../accounts/customer-cells.tsx";
import { formatMoneyAmounts, summarizeReview } from "./amounts.ts";
import {
  BULK_REVIEWS_MAX,
  type BulkDecision,
  decideAllReviews,
  readReviewBatch,
  type ReviewBatch,
} from "./bulk.ts";
import { Choices } from "./choices.tsx";
import { DECISION_LABELS, LATE_USAGE_DECISIONS, type ReviewView } from "./labels.ts";

const CONSEQUENCES: Readonly<Record<BulkDecision, string>> = {
  correct:
    "Stripe charges or credits each difference on the subscriber's next invoice. The statements do not change.",
  carry_over: "Bills or credits each difference in the customer's current cycle, at the same price.",
  write_off: "Removes the unbilled usage from the closed statements. It is never billed.",
  accept: "Leaves the statements as they are. Invoice or refund the differences yourself.",
};

/**
 * A button that resolves reviews in bulk, shown while several reviews of this kind match the search. The dialog
 * resolves the reviews that matched when it opened.
 */
export function BulkResolve({
  text,
  kind,
}: {
  text: string;
  kind: "late_usage" | "stripe_invoice_differs";
}): ReactNode {
  const convex = useConvex();
  const filter = { status: "open", kind, ...(text !== "" && { text }) } as const;
  const { page, hasMore } = useList(api.dashboard.reviews.list, filter);
  const [opened, setOpened] = useState<{ batch: ReviewBatch; count: number } | null>(null);
  const [isOpen, setIsOpen] = useState(false);

  async function onOpen(): Promise<void> {
    const batch = await readReviewBatch((cursor) =>
      convex.query(api.dashboard.reviews.list, { ...filter, cursor }),
    );
    setOpened({ batch, count: (opened?.count ?? 0) + 1 });
    setIsOpen(true);
  }

  return (
    <>
      {(page?.reviews.length ?? 0) > (hasMore ? 0 : 1) && (
        <ActionButton run={onOpen} failure="Could not load the reviews">
          Resolve in bulk
        </ActionButton>
      )}
      {opened !== null && (
        <BulkDialog
          key={opened.count}
          batch={opened.batch}
          isOpen={isOpen}
          onClose={() => setIsOpen(false)}
        />
      )}
    </>
  );
}

function BulkDialog(props: { batch: ReviewBatch; isOpen: boolean; onClose: () => void }): ReactNode {
  const { batch, isOpen, onClose } = props;
  const decide = useMutation(api.reviews.decide);
  const correct = useAction(api.billing.invoiceReader.correct);
  const isLate = batch.reviews.some(({ late }) => late !== null);
  const decisions: BulkDecision[] = [
    ...(batch.reviews.some(({ correction }) => correction !== null) ? (["correct"] as const) : []),
    ...(isLate ? LATE_USAGE_DECISIONS : (["accept"] as const)),
  ];
  const [reviews, setReviews] = useState(batch.reviews);
  const [reasons, setReasons] = useState<ReadonlyMap<string, string>>(new Map());
  const [excluded, setExcluded] = useState<ReadonlySet<string>>(new Set());
  const [decision, setDecision] = useState<BulkDecision | null>(null);
  const [note, setNote] = useState("");
  const [doneCount, setDoneCount] = useState(0);
  const sending = useRequest(onClose);
  const selected = reviews.filter(({ id }) => !excluded.has(id));

  async function resolve(): Promise<string | null> {
    if (decision === null) return "Select a resolution.";
    if (selected.length === 0) return "Select at least one review.";
    setDoneCount(0);
    const failures = await decideAllReviews(
      { decide, correct },
      selected,
      { decision, note: note.trim() || null },
      setDoneCount,
    );
    const done = `${DECISION_LABELS[decision].done}: ${formatCount(selected.length - failures.length, "review")}`;
    if (failures.length === 0) {
      toast.done(done, "Each resolution is recorded in the audit log.");
      return null;
    }
    setReviews([...failures.map(({ review }) => review), ...reviews.filter(({ id }) => excluded.has(id))]);
    setReasons(new Map(failures.map(({ review, reason }) => [review.id, reason])));
    return `${done}. ${formatUnits(failures.length)} could not be resolved. The list shows why.`;
  }

  const onResolve = (): Promise<void> =>
    sending.send(resolve, { onDone: onClose, failure: "Some reviews were not resolved" });

  return (
    <Dialog
      isWide
      isOpen={isOpen}
      onClose={sending.close}
      sending={sending}
      title={isLate ? "Resolve unbilled usage" : "Resolve invoice differences"}
      description={totalOf(selected, decision === "correct" || !isLate)}
    >
      <Selection {...{ reviews, reasons, excluded }} onChange={setExcluded} isDisabled={sending.isBusy} />
      {batch.hasMore && (
        <p className="text-sm text-muted">
          These are the newest {formatUnits(BULK_REVIEWS_MAX)}. Repeat for the rest.
        </p>
      )}
      {batch.unconfirmedCount > 0 && (
        <p className="text-sm text-muted">
          Left out: {formatCount(batch.unconfirmedCount, "review")} with an unconfirmed report. Resolve those
          one at a time.
        </p>
      )}
      <Choices
        choices={decisions.map((value) => ({
          value,
          name: DECISION_LABELS[value].name,
          consequence: CONSEQUENCES[value],
        }))}
        value={decision}
        onChoose={setDecision}
      />
      <TextField
        label={!isLate && decision === "accept" ? "Resolution note" : "Note (optional)"}
        value={note}
        maxLength={2_000}
        onChange={(event) => setNote(event.target.value)}
      />
      <FormError error={sending.error} />
      <DialogActions>
        <Button onClick={sending.close} disabled={sending.mustStayOpen}>
          Close
        </Button>
        <Button look="primary" isBusy={sending.isBusy} onClick={() => void onResolve()}>
          {sending.isBusy
            ? `Resolving… ${formatUnits(doneCount)} of ${formatUnits(selected.length)}`
            : `Resolve ${formatCount(selected.length, "review")}`}
        </Button>
      </DialogActions>
    </Dialog>
  );
}

/**
 * Formats the reviews' total. Unbilled and overbilled amounts are summed separately, because they would cancel out in a
 * single sum.
 */
function totalOf(reviews: readonly ReviewView[], isCorrection: boolean): string {
  const amountsOf = ({ difference, correction }: ReviewView): Amounts | null => {
    if (!isCorrection) return difference?.amounts ?? null;
    return correction !== null && "amount" in correction
      ? { [correction.currency]: correction.amount }
      : null;
  };
  const amounts = reviews.flatMap((review) => Object.entries(amountsOf(review) ?? {}));
  const unbilled = sumByKey(amounts.filter(([, amount]) => !amount.startsWith("-")));
  const overbilled = sumByKey(
    amounts.flatMap(([currency, amount]) => (amount.startsWith("-") ? [[currency, amount.slice(1)]] : [])),
  );
  const unpriced = reviews.filter((review) => amountsOf(review) === null).length;
  return [
    `${formatCount(reviews.length, "review")} selected`,
    ...(Object.keys(unbilled).length > 0 ? [`${formatMoneyAmounts(unbilled)} not billed`] : []),
    ...(Object.keys(overbilled).length > 0 ? [`${formatMoneyAmounts(overbilled)} overbilled`] : []),
    ...(unpriced > 0
      ? [`${formatUnits(unpriced)} ${isCorrection ? "that cannot go on an invoice" : "without a price"}`]
      : []),
  ].join(" · ");
}

function Selection(props: {
  reviews: readonly ReviewView[];
  reasons: ReadonlyMap<string, string>;
  excluded: ReadonlySet<string>;
  isDisabled: boolean;
  onChange: (excluded: ReadonlySet<string>) => void;
}): ReactNode {
  const { reviews, reasons, excluded, onChange } = props;
  const planName = usePlanName();
  const unitName = useFeatureUnit();
  const toggle = (id: string): void =>
    onChange(new Set(excluded.has(id) ? [...excluded].filter((each) => each !== id) : [...excluded, id]));
  return (
    <fieldset disabled={props.isDisabled} className="flex min-w-0 flex-col gap-2">
      <legend className="sr-only">Reviews to resolve</legend>
      <CheckboxField
        label="Select all"
        checked={excluded.size === 0}
        onChange={() => onChange(new Set(excluded.size === 0 ? reviews.map(({ id }) => id) : []))}
      />
      <ul className="max-h-48 divide-y divide-line overflow-y-auto rounded-lg border border-line">
        {reviews.map((review) => (
          <li key={review.id} className="px-3 py-2">
            <CheckboxField
              checked={!excluded.has(review.id)}
              onChange={() => toggle(review.id)}
              label={
                <span className="min-w-0 wrap-anywhere">
                  <span className="font-medium">{review.account?.name}</span>{" "}
                  <span className="text-muted">{summarizeReview(review, unitName, planName)}</span>
                  {reasons.has(review.id) && <span className="block text-bad">{reasons.get(review.id)}</span>}
                </span>
              }
            />
          </li>
        ))}
      </ul>
    </fieldset>
  );
}
