"use client";

import { useConvex, useMutation } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../convex/_generated/api";
import type { Correction, PendingReport } from "../../convex/model/statements/misstated.ts";
import { formatMoney, multiplyPrice } from "../../lib/rules/billing/money.ts";
import { overageAdjustmentsOf } from "../../lib/rules/dashboard/misstated.ts";
import { CheckboxField } from "../components/field.tsx";
import { formatCount } from "../components/format.ts";
import { toast } from "../components/toast.tsx";
import { withToasts } from "../components/warning-client.ts";

const FIELD = "creditsOverage";

/** Offers to credit the overage that a corrected mistake caused. Renders nothing if it caused none. */
export function OverageCreditField({ correction }: { correction: Correction | undefined }): ReactNode {
  const [first, ...others] = overageAdjustmentsOf(correction);
  if (first === undefined) return null;
  const credit =
    others.length === 0
      ? formatMoney(multiplyPrice(first.amount, -1), first.currency)
      : formatCount(others.length + 1, "customer");
  return <CheckboxField name={FIELD} label={`Credit ${credit} for the overage that the mistake caused`} />;
}

/**
 * Returns a function to call after a change that was saved with `reportLater`. It reads a correction's report, and adds
 * the credits if the form's `OverageCreditField` is checked. If a credit fails, it adds the others and then throws.
 * Sending the correction again lists only the missing credits.
 */
export function useOverageCredit(): (form: FormData, pending: PendingReport | undefined) => Promise<void> {
  const convex = useConvex();
  const adjust = useMutation(api.statements.adjust);
  return async (form, pending) => {
    if (pending === undefined) return;
    const { report } = api.corrections;
    const { correction } = await withToasts(report, pending, () => convex.query(report, pending)).catch(
      (error: unknown) => {
        toast.failed("Statements not checked", "The correction is saved. Confirm it again to check them.");
        throw error;
      },
    );
    if (!form.has(FIELD)) return;
    const results = await Promise.allSettled(
      overageAdjustmentsOf(correction).map((adjustment) => adjust(adjustment)),
    );
    const failures = results.filter((result) => result.status === "rejected");
    if (failures[0] === undefined) return;
    toast.failed(
      `${formatCount(failures.length, "credit")} not added`,
      "The correction is saved. Confirm it again to add what is missing.",
    );
    throw failures[0].reason;
  };
}
