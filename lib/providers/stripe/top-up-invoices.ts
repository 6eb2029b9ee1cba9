import { type Infer, v } from "convex/values";
import { toMinor } from "./amounts.ts";
import type { Consent, UNPAID_REASONS } from "./auto-top-up.ts";

/* What the invoices of a customer's automatic top-ups show. Stripe has the record of them, so a restore loses nothing. */

export const topUpInvoiceValidator = v.object({
  id: v.string(),
  consentId: v.string(),
  status: v.string(),
  createdAtMs: v.number(),
  paidAtMs: v.union(v.number(), v.null()),
  isAttempted: v.boolean(),
  url: v.union(v.string(), v.null()),
  currency: v.string(),
  /** In minor units: the lines, the total with tax, and what the card would be charged. */
  subtotal: v.number(),
  total: v.number(),
  amountDue: v.number(),
});
export type TopUpInvoice = Infer<typeof topUpInvoiceValidator>;

/** An uncollectible invoice can still be paid. */
export const isPayable = ({ status }: TopUpInvoice): boolean =>
  status === "open" || status === "uncollectible";

/** Top-ups are counted by UTC month, because a billing cycle can restart. */
export function monthStartMs(atMs: number): number {
  const date = new Date(atMs);
  return Date.UTC(date.getUTCFullYear(), date.getUTCMonth());
}

/** Under any consent, so that agreeing again does not reset the count. Refunded ones count too. */
export function paidInMonth(invoices: readonly TopUpInvoice[], nowMs: number): TopUpInvoice[] {
  return invoices.filter(({ paidAtMs }) => paidAtMs !== null && paidAtMs >= monthStartMs(nowMs));
}

export function hasAgreedPrice(
  { subtotal, currency }: TopUpInvoice,
  { pack }: Pick<Consent, "pack">,
): boolean {
  return currency === pack.currency && subtotal === Number(toMinor(pack.amount, pack.currency));
}

/** Why only the customer may pay a final invoice, or null if its card may be charged. */
export function unpaidReason(
  invoice: TopUpInvoice,
  consent: Consent,
): (typeof UNPAID_REASONS)[number] | null {
  if (invoice.isAttempted || invoice.status !== "open") return "payment_failed";
  // Stripe adds whatever the customer's balance owes to the amount due.
  return hasAgreedPrice(invoice, consent) && invoice.amountDue <= invoice.total ? null : "amount_differs";
}
