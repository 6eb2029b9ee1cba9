"use client";

import { useMutation } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../convex/_generated/api";
import type { Correction } from "../../convex/model/statements/misstated.ts";
import { formatMoney, multiplyPrice } from "../../lib/rules/billing/money.ts";
import { overageAdjustmentsOf } from "../../lib/rules/dashboard/misstated.ts";
import { CheckboxField } from "../components/field.tsx";
import { formatCount } from "../components/format.ts";
import { toast } from "../components/toast.tsx";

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
 * Returns a function that adds the credits if the form's `OverageCreditField` is checked. Call it after the correction.
 * If a credit fails, it adds the others and then throws. Sending the correction again lists only the missing credits.
 */
export function useOverageCredit(): (form: FormData, correction: Correction | undefined) => Promise<void> {
  const adjust = useMutation(api.statements.adjust);
  return async (form, correction) => {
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
