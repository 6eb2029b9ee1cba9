import { type Infer, v } from "convex/values";
import { formatMoney } from "../billing/money.ts";
import { amountsValidator } from "./totals.ts";

interface Misstated {
  readonly currency: string | null;
  readonly amount: string | null;
  readonly hasWrongIncluded: boolean;
}

interface Correction {
  readonly statements: readonly (Misstated & {
    readonly accountId: string;
    readonly cycle: string;
    readonly adjustmentKey?: string;
  })[];
}

/** Returns the adjustments that credit the overage of open cycles. */
export function overageAdjustmentsOf(
  correction: Pick<Correction, "statements"> | undefined,
): Record<"accountId" | "key" | "cycle" | "amount" | "currency" | "reason", string>[] {
  if (correction === undefined) return [];
  return correction.statements.flatMap(({ accountId, cycle, amount, currency, adjustmentKey: key }) => {
    if (key === undefined || amount === null || currency === null) return [];
    return { accountId, key, cycle, amount, currency, reason: "Usage that should have been included" };
  });
}

/** Describes what an operator must do to a statement after a correction, such as "adjust by -$90.00". */
export function describeStatementRemedy({ currency, amount, hasWrongIncluded }: Misstated): string {
  const adjustment =
    amount === null || currency === null
      ? "check its total"
      : Number(amount) !== 0 && `adjust by ${formatMoney(amount, currency)}`;
  return [adjustment, hasWrongIncluded && "check its included units"].filter(Boolean).join(", and ");
}

const chargeChangeValidator = v.object({
  customers: v.number(),
  totals: amountsValidator,
  isExact: v.boolean(),
});
export type ChargeChange = Infer<typeof chargeChangeValidator>;

export const chargeChangesValidator = v.object({
  feeReduction: v.optional(chargeChangeValidator),
  feeIncrease: v.optional(chargeChangeValidator),
  usageReduction: v.optional(chargeChangeValidator),
  usageIncrease: v.optional(chargeChangeValidator),
});
export type ChargeChanges = Infer<typeof chargeChangesValidator>;

const CHANGE_TEXTS = [
  ["feeReduction", "less in fees"],
  ["feeIncrease", "more in fees"],
  ["usageReduction", "less in usage charges"],
  ["usageIncrease", "more in usage charges"],
] as const;

/** Says how many customers owe how much less or more after a plan's correction. Empty if nothing was compared. */
export function describeChargeChanges(result: ChargeChanges & { readonly correction?: object }): string[] {
  if (result.feeReduction === undefined) return [];
  const sentences = CHANGE_TEXTS.flatMap(([name, text]) => {
    const { customers = 0, totals = {} } = result[name] ?? {};
    if (customers === 0) return [];
    const total = Object.entries(totals)
      .map(([currency, amount]) => formatMoney(amount, currency))
      .join(" and ");
    return customers === 1
      ? `1 customer owes ${total} ${text} for its open cycle.`
      : `${customers} customers together owe ${total} ${text} for their open cycles.`;
  });
  const { isExact } = result.feeReduction;
  if (sentences.length > 0)
    return isExact ? sentences : [...sentences, "Not all customers were checked, so there may be more."];
  // `correctFee` has no `correction`, and compares only fees.
  const owes = `owes more or less${result.correction ? "" : " in fees"} for its open cycle.`;
  return [
    isExact ? `No customer ${owes}` : `Not all customers were checked. None of those that were ${owes}`,
  ];
}
