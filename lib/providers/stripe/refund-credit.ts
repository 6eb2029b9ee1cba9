import { toScaled } from "../../rules/billing/money.ts";
import {
  compareInvoices,
  correctionObstacleOf,
  type InvoiceComparisonInput,
  invoicesOfCycle,
  renewalsAfter,
  unexplainedAmount,
  INVOICES_FINAL_AFTER_MS,
} from "./invoice-comparison.ts";
import type { Invoice } from "./invoices.ts";

/** Why refunded usage is not credited by itself. Only `unpaid` can pass without a review. */
export const REFUND_OBSTACLE_TEXTS = {
  returned:
    "left to a review, because an adjustment, a credit note or a refund of the payment may already have returned that money",
  discounted: "left to a review, because the usage has a discount",
  uncomparable: "left to a review, because the cycle cannot be compared with its invoices",
  written_off: "left to a review, because its invoice was not paid in Stripe",
  unpaid: "credited once its invoice is paid",
} as const;
export type RefundObstacle = keyof typeof REFUND_OBSTACLE_TEXTS;

/** `settled`: the invoices do not charge the refunded usage. Without a `draft`, a credit waits for the next invoice. */
export type RefundStep =
  | { readonly kind: "wait" | "settled" | "review" }
  | { readonly kind: "credit"; readonly draft?: Invoice };

/** Decides what to do about refunded usage on a closed meter. It is credited only if the invoices charge all of it. */
export function decideRefundCredit(
  evidence: InvoiceComparisonInput,
  {
    amount,
    currency,
    obstacle,
  }: { readonly amount: string; readonly currency: string; readonly obstacle?: RefundObstacle },
  isSubscribed: boolean,
  nowMs: number,
): RefundStep {
  // A renewal that was put off has none of the cycle's usage, but is the next invoice.
  const draft = [...renewalsAfter(evidence), ...invoicesOfCycle(evidence)].findLast(
    ({ status, finalizesAtMs }) => status === "draft" && finalizesAtMs !== undefined,
  );
  const invoices = evidence.invoices.map((each): Invoice =>
    each.id === draft?.id ? { ...each, status: "open" } : each,
  );
  const ifFinal = { ...evidence, invoices };
  // No renewal follows a subscription that has ended within its cycle, so its invoices are complete.
  const { endMs } = evidence.cycle;
  const atMs = nowMs < endMs ? endMs + INVOICES_FINAL_AFTER_MS : nowMs;
  const comparison = compareInvoices(ifFinal, atMs);
  if (comparison.status === "pending" && comparison.invoicedAmount === null) return { kind: "wait" };
  const isCreditable =
    comparison.status === "differs" &&
    currency === evidence.currency &&
    correctionObstacleOf(ifFinal) === undefined &&
    (obstacle === undefined || obstacle === "unpaid") &&
    // Stripe rounds each line, so the invoices can charge a little less than the refund is worth.
    (toScaled(unexplainedAmount(ifFinal, comparison)) <= toScaled(amount) ||
      compareInvoices({ ...ifFinal, awaited: [...evidence.awaited, amount] }, atMs).status === "pending");
  if (isCreditable && (draft !== undefined || isSubscribed))
    // An unpaid invoice can still be voided, and then there is nothing to return.
    return obstacle === "unpaid" ? { kind: "wait" } : { kind: "credit", draft };
  // A draft's lines can still change, and so can an open cycle.
  if (draft !== undefined || (nowMs < endMs && !isCreditable)) return { kind: "wait" };
  return {
    kind: comparison.status === "differs" || comparison.status === "not_checked" ? "review" : "settled",
  };
}
