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
  correction: Correction | undefined,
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

export const reductionValidator = v.object({
  customers: v.number(),
  totals: amountsValidator,
  isExact: v.boolean(),
});
export type Reduction = Infer<typeof reductionValidator>;

/** Says how many customers owe how much less after a plan's correction. */
export function describeReduction(
  { customers, totals, isExact }: Reduction,
  kind: "fees" | "usage charges",
): string {
  if (customers === 0)
    return isExact
      ? `No customer owes lower ${kind} for its open cycle.`
      : `Not all customers were checked. None of those that were owes lower ${kind} for its open cycle.`;
  const total = Object.entries(totals)
    .map(([currency, amount]) => formatMoney(amount, currency))
    .join(" and ");
  const sentence =
    customers === 1
      ? `1 customer owes ${total} less in ${kind} for its open cycle.`
      : `${customers} customers together owe ${total} less in ${kind} for their open cycles.`;
  return isExact ? sentence : `${sentence} Not all customers were checked, so there may be more.`;
}
