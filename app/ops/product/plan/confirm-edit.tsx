"use client";

import { type ReactNode, useState } from "react";
import type { ChangedPlan } from "../../../../convex/model/planEdits/planChange.ts";
import { formatMoney } from "../../../../lib/rules/billing/money.ts";
import { needsConfirmation } from "../../../../lib/rules/dashboard/edit-answer.ts";
import { describeChargeChanges } from "../../../../lib/rules/dashboard/misstated.ts";
import { isYearly } from "../../../../lib/rules/pricing/fees.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { CheckboxField, ChoiceField } from "../../../components/ui/field.tsx";
import { FormDialog } from "../../../components/forms/form-dialog.tsx";
import { formatCount, formatUnits } from "../../../components/ui/format.ts";
import { useLastDefined } from "../../../components/ui/use-last-defined.ts";
import { WarningList } from "../../warning-list.tsx";
import { CorrectionNotes } from "../../correction-notes.tsx";
import { OverageCreditField } from "../../overage-credit.tsx";
import { EffectList } from "../effect-list.tsx";
import { mistakeQuestion, planFeeText } from "../plan-terms.tsx";
import type { Pricing } from "./mistakes.ts";
import type { PlanChange } from "./read-draft.ts";

/** A request and the result of its dry run. */
export interface PreviewedEdit {
  readonly change: PlanChange;
  readonly result: ChangedPlan;
}

export interface PendingEdit {
  readonly edit: PreviewedEdit;
  /** Set if the operator must say whether a higher fee or an earlier price was a mistake. */
  readonly question?: {
    readonly terms: Pricing;
    /** The request to send if it was, or the reason why that request would be refused. */
    readonly corrected: PreviewedEdit | string;
  };
}

/** Whether an edit takes something away at once, changes open cycles, or misses subscribers. */
export function editNeedsConfirmation({ change, result: { effects } }: PreviewedEdit): boolean {
  return isCorrection(change) || needsConfirmation(effects) || keepsSubscribers(effects);
}

const keepsSubscribers = (effects: ChangedPlan["effects"]): boolean =>
  effects.some(({ code }) => code === "subscribers_keep");

const isCorrection = ({ correct, correctFee }: PlanChange): boolean => Boolean(correct || correctFee);

const ANSWERS = [
  { value: "mistake", label: "Yes, correct it" },
  { value: "change", label: "No, it was right" },
] as const;

/** Asks the operator to confirm a plan edit. The dialog is open while `pending` is set. */
export function ConfirmEditDialog(props: {
  pending: PendingEdit | undefined;
  onClose: () => void;
  save: (edit: PreviewedEdit, form: FormData) => Promise<string | null>;
}): ReactNode {
  const pending = useLastDefined(props.pending);
  const [answered, setAnswered] = useState<{ to: PendingEdit; value: string }>();
  const unitName = useFeatureUnit();
  if (pending === undefined) return null;
  const { edit, question } = pending;
  const subject = question?.terms.prices ? "earlier price" : "higher fee";
  const answer = answered?.to === pending ? answered.value : "";
  const chosen =
    question === undefined || answer === "change" ? edit : answer === "mistake" ? question.corrected : null;
  const corrects = chosen !== null && (typeof chosen === "string" || isCorrection(chosen.change));

  async function submit(form: FormData): Promise<string | null> {
    if (chosen === null) return `Choose whether the ${subject} was a mistake.`;
    if (typeof chosen === "string") return "This correction cannot be saved.";
    return await props.save(chosen, form);
  }

  const title = corrects ? "Correct the open cycle?" : "Save this edit?";
  return (
    <FormDialog
      title={question === undefined ? title : `Correct the ${subject}?`}
      submitLabel={corrects ? "Correct" : "Confirm"}
      isOpen={props.pending !== undefined}
      onClose={props.onClose}
      submit={submit}
    >
      {question !== undefined && (
        <ChoiceField
          label={mistakeQuestion(question.terms, unitName)}
          name="answer"
          options={ANSWERS}
          value={answer}
          onChange={(value) => setAnswered({ to: pending, value })}
        />
      )}
      <div role="status" className="flex flex-col gap-2 text-sm">
        {chosen === null ? (
          question && <Stakes {...question} change={edit.change} />
        ) : typeof chosen === "string" ? (
          <p className="wrap-anywhere text-warn">{chosen}</p>
        ) : (
          <Effects {...chosen} />
        )}
      </div>
      {chosen !== null && typeof chosen !== "string" && <Options {...chosen} />}
    </FormDialog>
  );
}

/** What depends on the answer, shown until the operator gives one. */
function Stakes({
  terms,
  corrected,
  change,
}: NonNullable<PendingEdit["question"]> & { change: PlanChange }): ReactNode {
  // The usage figure is left out, because an ordinary edit also changes the price for the plan's current customers.
  const { feeReduction, feeIncrease, usageIncrease } = typeof corrected === "object" ? corrected.result : {};
  const removesPrice = Object.keys(terms.prices ?? {}).some(
    (key) => !Object.hasOwn(change.prices ?? {}, key),
  );
  return (
    <p className="text-muted">
      {terms.prices && "Unless you correct it, customers that have left the plan keep the earlier price. "}
      {removesPrice && "So does all usage so far, because this edit removes the price. "}
      {Boolean(usageIncrease?.customers) && "A correction charges more for past usage. "}
      {terms.fee && "Open cycles keep the higher fee unless you correct it."}
      {terms.fee &&
        feeReduction &&
        ` If you do: ${describeChargeChanges({ feeReduction, feeIncrease }).join(" ")}`}
    </p>
  );
}

function Effects({ change, result }: PreviewedEdit): ReactNode {
  const { correction, effects, preview, warnings } = result;
  return (
    <>
      <EffectList effects={effects} />
      {isCorrection(change) && <p className="font-medium">{describeChargeChanges(result).join(" ")}</p>}
      {correction !== undefined && <CorrectionNotes correction={correction} />}
      {change.correctFee && <LoweredFee {...change} />}
      {!result.feeIncrease?.isExact && <FeeRise preview={preview} />}
      <WarningList warnings={warnings} />
      {keepsSubscribers(effects) && !change.isAddOn && (
        <p className="text-muted">To move subscribers, save, and then choose Move under Versions.</p>
      )}
    </>
  );
}

function Options({ change, result }: PreviewedEdit): ReactNode {
  if (isCorrection(change))
    return (
      <OverageCreditField
        correction={result.correction}
        searches={result.warnings.some(({ code }) => code === "overage_kept")}
      />
    );
  return (
    result.effective === undefined &&
    needsConfirmation(result.effects) && (
      <CheckboxField
        name="isDeferred"
        label={`Leave open cycles as they are, and apply this edit from ${isYearly(change) ? "each customer's next renewal" : "the next cycle"}`}
      />
    )
  );
}

function FeeRise({ preview }: Pick<ChangedPlan, "preview">): ReactNode {
  if (!preview?.currency || Number(preview.maxAdditionalFee) === 0) return null;
  const { customers, affectedCustomers, hasMoreCustomers, maxAdditionalFee, currency } = preview;
  return (
    <p>
      {hasMoreCustomers && "At least "}
      {formatCount(affectedCustomers, "customer")} may {affectedCustomers !== 1 && "each "}owe up to{" "}
      <strong>{formatMoney(maxAdditionalFee, currency)}</strong> more for the open cycle.
      {hasMoreCustomers &&
        ` Only ${formatUnits(customers)} were checked. If the fee is per seat, others with more seats can owe more.`}
    </p>
  );
}

function LoweredFee(change: PlanChange): ReactNode {
  const { fee, isAddOn } = change;
  const owed = `${fee ? "at most " : ""}${planFeeText(change)}`;
  return (
    <p>
      Customers {fee?.per === "year" && "whose paid year has the previous fee "}will owe{" "}
      <strong>{owed}</strong> for all their time {isAddOn ? "with this add-on" : "on this plan"} in the open
      cycle. Closed cycles need an adjustment.
    </p>
  );
}
