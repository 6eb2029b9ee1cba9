import type { FetchedInvoice } from "./invoices.ts";

/** What Holdfast stores about an invoice's debt. An invoice with neither field can still become one. */
export interface InvoiceDebt {
  /** Set while the invoice makes its customer overdue. A payment in progress does not reset it. */
  readonly debtSinceMs?: number;
  /** The invoice can never be a debt again. */
  readonly isSettled?: true;
}

export interface StoredDebt extends InvoiceDebt {
  readonly status: string;
  /** Absent if 0.11.0 or earlier stored the invoice. */
  readonly subscriptionId?: string;
  readonly isBeingPaid?: true;
}

export interface DebtFacts {
  readonly invoice: Pick<
    FetchedInvoice,
    "isUnpaid" | "isBeingPaid" | "finalizedAtMs" | "dueAtMs" | "subscription" | "latestOf"
  >;
  readonly stored: StoredDebt | null;
  /** False for an invoice of another product or Stripe customer, or from before the first read. */
  readonly counts: boolean;
  readonly hasUsage: boolean;
  readonly hasNeverPaid: boolean;
  readonly isOverdue: boolean;
  /** When an operator last cleared the customer's debt. */
  readonly clearedAtMs: number;
}

/** Decides whether an invoice that was just read is a debt. */
export function decideInvoiceDebt(facts: DebtFacts, nowMs: number): InvoiceDebt {
  const { invoice, stored, counts } = facts;
  if (stored?.isSettled || (invoice.isUnpaid && isForgiven(facts))) return { isSettled: true };
  if (!invoice.isUnpaid || !counts) return {};
  if (stored?.debtSinceMs !== undefined) return { debtSinceMs: stored.debtSinceMs };
  // A debit in progress is no debt, unless an earlier payment has failed.
  if (invoice.isBeingPaid && !(facts.isOverdue && invoice.subscription?.status === "past_due")) return {};
  // No event tells that the due date of an older invoice has passed, so that can be read days later.
  return { debtSinceMs: stored?.isBeingPaid ? nowMs : (invoice.dueAtMs ?? nowMs) };
}

function isForgiven({ invoice, stored, hasUsage, hasNeverPaid, clearedAtMs }: DebtFacts): boolean {
  const { subscription, finalizedAtMs, latestOf } = invoice;
  // An operator has cleared the debt before its invoice could be read.
  if ((stored === null || stored.status === "draft") && (finalizedAtMs ?? Infinity) <= clearedAtMs)
    return true;
  // Version 0.11.0 forgave every uncollectible invoice, unless it kept its subscription past due.
  if (stored?.status === "uncollectible" && stored.subscriptionId === undefined)
    return !(latestOf && subscription?.status === "past_due");
  // By default a declined trial loses its plan at once, so its fee has bought nothing.
  return hasNeverPaid && !hasUsage && subscription?.hadTrial === true && subscription.endedAtMs !== undefined;
}
