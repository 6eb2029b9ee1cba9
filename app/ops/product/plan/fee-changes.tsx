"use client";

import { useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api";
import type { SavedPlan } from "../../../../convex/model/catalog/plans.ts";
import { formatMoney } from "../../../../lib/billing/money.ts";
import { hasHigherFee } from "../../../../lib/pricing/fees.ts";
import { SEATS_MAX } from "../../../../lib/pricing/seats.ts";
import { FormDialog } from "../../../components/form-dialog.tsx";
import { countOf, formatUnits } from "../../../components/format.ts";
import { useKept } from "../../../components/use-kept.ts";
import type { PlanChange } from "./read-draft.ts";

/** Whether customers can owe more than the edited fee, because it is being lowered or was lowered recently. */
export function useCanCorrectFee({ key, currency, fee, effective }: PlanChange, isNew: boolean): boolean {
  const recent = useQuery(api.dashboard.plan.recentFees, isNew ? "skip" : { key }) ?? [];
  const edited = { limits: {}, currency, fee: fee ?? undefined };
  return (
    effective === "now" &&
    recent.some((terms) =>
      [1, SEATS_MAX].some((seats) =>
        hasHigherFee({ terms: { limits: {}, ...terms }, seats }, { terms: edited, seats }),
      ),
    )
  );
}

/** Open while there is a `preview`. */
export function FeeRiseDialog(props: {
  preview: SavedPlan["preview"];
  onClose: () => void;
  save: () => Promise<null>;
}): ReactNode {
  const preview = useKept(props.preview);
  if (preview === undefined || preview.currency === null) return null;
  const { customers, hasMoreCustomers, maxAdditionalFee, currency } = preview;
  return (
    <FormDialog
      title="Raise the fee of the open cycle?"
      submitLabel="Raise the fee now"
      isOpen={props.preview !== undefined}
      onClose={props.onClose}
      submit={props.save}
    >
      <p className="text-sm">
        This plan has {hasMoreCustomers && "more than "}
        {countOf(customers, "customer")}. Each will owe up to{" "}
        <strong>{formatMoney(maxAdditionalFee, currency)}</strong> more for its open cycle.
        {hasMoreCustomers &&
          ` Only ${formatUnits(customers)} were checked. If the fee is per seat, others with more seats can owe more.`}
      </p>
      <p className="text-sm text-muted">
        To leave open cycles as they are, cancel and apply this edit from the next cycle. Stripe subscribers
        keep their fee until you move them.
      </p>
    </FormDialog>
  );
}

/** Open while there is a `plan`. */
export function FeeCorrectionDialog(props: {
  plan: PlanChange | undefined;
  onClose: () => void;
  save: () => Promise<null>;
}): ReactNode {
  const plan = useKept(props.plan);
  if (plan === undefined) return null;
  const { fee, currency } = plan;
  const owed =
    fee && currency
      ? `at most ${formatMoney(fee.amount, currency)}${fee.perSeat ? " per seat" : ""} per month`
      : "no fee";
  return (
    <FormDialog
      title="Correct the fee of the open cycle?"
      submitLabel="Correct the fee"
      isOpen={props.plan !== undefined}
      onClose={props.onClose}
      submit={props.save}
    >
      <p className="text-sm">
        Customers will owe <strong>{owed}</strong> for their time on this plan in the open cycle.
      </p>
      <p className="text-sm text-muted">
        Raising the fee later does not undo this. Closed cycles and the fees of Stripe subscribers do not
        change.
      </p>
    </FormDialog>
  );
}
