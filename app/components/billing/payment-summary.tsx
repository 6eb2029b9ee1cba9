import type { ReactNode } from "react";
import type { Payments } from "../../../convex/model/subscriptions/payments/view.ts";
import { formatMoney, multiplyPrice } from "../../../lib/rules/billing/money.ts";
import type { NextPayment } from "../../../lib/providers/stripe/next-payment.ts";
import { countedName } from "./add-on-text.ts";
import { formatCount, formatDate } from "../ui/format.ts";
import { Figure, Figures } from "../ui/panel.tsx";
import { totalsText } from "../../../lib/rules/billing/totals-text.ts";

const EXCLUSIONS = {
  tax: "tax",
  discounts: "discounts",
  future_usage: "usage still to come",
  late_usage: "differences from usage that is recorded late",
} as const;

/** Names the renewal's date and amount only if it is not part of the next payment, as on a yearly plan. */
export function renewalText({ renewal, nextPayment }: Payments): string | undefined {
  if (renewal === null || renewal.atMs === nextPayment?.atMs) return undefined;
  const { atMs, amount, currency } = renewal;
  return `The subscription renews on ${formatDate(atMs)}${amount === null ? "" : ` for ${formatMoney(amount, currency)}`}.`;
}

const moneyOf = (amount: string | null, currency: string): string =>
  amount === null ? "Not known yet" : formatMoney(amount, currency);

/** The lines of the next payment, and what the customer's balance changes. */
function rowsOf(payment: NextPayment): { name: string; note?: string; amount: string | null }[] {
  const { atMs, lines, appliedBalance, carriedForward } = payment;
  const rows: ReturnType<typeof rowsOf> = lines.map(({ description, quantity = 1, untilMs, amount }) => ({
    name: countedName(description, quantity),
    note: untilMs === undefined ? undefined : `${formatDate(atMs)} to ${formatDate(untilMs)}`,
    amount,
  }));
  if (Number(appliedBalance) !== 0)
    rows.push({
      name: Number(appliedBalance) < 0 ? "From the credit balance" : "Carried from an earlier invoice",
      amount: appliedBalance,
    });
  if (carriedForward !== null && Number(carriedForward) !== 0)
    rows.push({
      ...(Number(carriedForward) < 0
        ? { name: "Added to the credit balance" }
        : { name: "Carried to a later invoice", note: "Too small to charge" }),
      amount: multiplyPrice(carriedForward, -1),
    });
  return rows;
}

/** Whether `PaymentSummary` has an amount to show. */
export function hasSummary({ nextPayment, debt, creditBalance }: Payments, soFar: string | null): boolean {
  return (nextPayment ?? soFar ?? creditBalance) !== null || debt.invoices.length > 0;
}

/**
 * What a customer pays next, owes and has as credit. Each amount appears once. `soFar` is the open statement's total,
 * for a customer without a next payment.
 */
export function PaymentSummary({ payments, soFar }: { payments: Payments; soFar: string | null }): ReactNode {
  const { nextPayment: next, debt, creditBalance } = payments;
  if (!hasSummary(payments, soFar)) return null;
  // Without its lines of 0, a payment that is only a fee needs no list that repeats its amount.
  const rows =
    next === null ? [] : rowsOf(next).filter(({ amount }) => amount === null || Number(amount) !== 0);
  const only = rows.length === 1 ? rows[0] : undefined;
  const left = new Intl.ListFormat("en-GB").format(next?.excludes.map((each) => EXCLUSIONS[each]) ?? []);
  return (
    <div className="grid gap-x-10 gap-y-4 md:auto-cols-fr md:grid-flow-col">
      <div className="flex flex-col gap-2">
        <Figures>
          {next !== null && (
            <Figure
              name={next.isFinal ? "Final payment" : "Next payment"}
              note={`On ${formatDate(next.atMs)}`}
            >
              {moneyOf(next.amountDue, next.currency)}
            </Figure>
          )}
          {next === null && soFar && <Figure name="Amount so far">{soFar}</Figure>}
          {debt.invoices.length > 0 && (
            <Figure name="Overdue" note={`${formatCount(debt.invoices.length, "invoice")}, paid separately`}>
              <span className="text-bad">{totalsText(debt.totals)}</span>
            </Figure>
          )}
          {creditBalance !== null && (
            <Figure name="Credit balance" note="Pays future invoices">
              {formatMoney(creditBalance.amount, creditBalance.currency)}
            </Figure>
          )}
        </Figures>
        <p className="text-xs text-muted empty:hidden">
          {only && `${only.name}${only.note ? `, ${only.note}` : ""}. `}
          {left && `This estimate leaves out ${left}.`}
        </p>
      </div>
      {next !== null && rows.length > 1 && (
        <ul aria-label="Next payment" className="flex flex-col divide-y divide-line text-sm">
          {rows.map((row) => (
            <li key={rows.indexOf(row)} className="flex justify-between gap-4 py-2 first:pt-0 last:pb-0">
              <div className="min-w-0 wrap-anywhere">
                {row.name}
                <p className="text-xs text-muted">{row.note}</p>
              </div>
              <span className="shrink-0 tabular-nums">{moneyOf(row.amount, next.currency)}</span>
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}
