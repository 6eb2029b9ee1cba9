import type { ReactNode } from "react";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import type { InvoiceComparison } from "../../../lib/providers/stripe/invoices.ts";
import { Badge, type Tone } from "../ui/badge.tsx";
import { formatInstant } from "../ui/format.ts";

const STATUSES: Readonly<
  Record<InvoiceComparison["status"], readonly [name: string, tone: Tone, about: string]>
> = {
  pending: [
    "Pending",
    "accent",
    "Usage is compared once the cycle has ended, and its usage and corrections are on final invoices.",
  ],
  matches: ["Matches", "good", "Fees, discounts and taxes are not compared."],
  differs: ["Differs", "warn", "See Reviews for the likely cause."],
  accepted: ["Difference accepted", "neutral", "Only a further difference opens a review."],
  not_checked: ["Not checked", "neutral", ""],
};

const REASONS: Readonly<Record<NonNullable<InvoiceComparison["reason"]>, string>> = {
  unknown_price: "Some usage has a price that only Stripe knows.",
  other_currency: "An invoice is in another currency.",
  period_differs: "Stripe bills the usage in other periods than this cycle.",
  discounted_proration: "A prorated line includes a discount.",
  unknown_line: "An invoice has a line that may or may not be usage.",
  credit_without_lines: "A credit note does not name the line that it credits.",
  before_first_read: "The cycle ended before invoices were first read.",
};

const WAIVED = "The shortfall is below Stripe's minimum payment, so it needs no review.";

/**
 * Shows the amount that Stripe invoiced for a statement's usage. With `hasComparison`, it also shows the statement's
 * own amount, and whether the two match.
 */
export function InvoicedUsage({
  statement: { invoicing, currency },
  hasComparison,
}: {
  statement: Statement;
  hasComparison: boolean;
}): ReactNode {
  if (invoicing === undefined) return null;
  const { status, reason, expectedAmount, invoicedAmount, creditedAmount, checkedAtMs } = invoicing;
  const isCompared = status !== "pending" && status !== "not_checked";
  if (!hasComparison && !isCompared) return null;
  const [name, tone, about] = STATUSES[status];
  const row = (label: string, amount: string | null): ReactNode =>
    amount !== null && (
      <div className="flex justify-between gap-4">
        <dt>{label}</dt>
        <dd className="font-medium tabular-nums">
          {currency === null ? amount : formatMoney(amount, currency)}
        </dd>
      </div>
    );
  return (
    <section
      aria-label="Invoiced usage"
      className="flex flex-col gap-2 rounded-lg border border-line p-4 text-sm"
    >
      {hasComparison && (
        <h3 className="flex flex-wrap items-center justify-between gap-2 font-semibold">
          Invoiced by Stripe <Badge tone={tone}>{name}</Badge>
        </h3>
      )}
      {isCompared && (
        <dl className="flex flex-col gap-1">
          {hasComparison && row("Usage on this statement", expectedAmount)}
          {row("Usage on invoices", invoicedAmount)}
          {Number(creditedAmount) !== 0 && row("Credit notes, already deducted", creditedAmount)}
        </dl>
      )}
      {hasComparison && (
        <p className="text-xs text-muted">
          {reason !== undefined ? REASONS[reason] : invoicing.waivedAmount ? WAIVED : about}
          {checkedAtMs !== null && ` Last read ${formatInstant(checkedAtMs)}.`}
        </p>
      )}
    </section>
  );
}
