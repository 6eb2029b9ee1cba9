"use client";

import { useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api";
import type { Payments } from "../../../../convex/model/subscriptions/payments/view.ts";
import { hasCharges, totalText } from "../../../components/statements/statement-lines.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { hasSummary, PaymentSummary, renewalText } from "../../../components/billing/payment-summary.tsx";
import { usePeriodQuery } from "../../../components/queries/use-period-query.ts";
import { InvoicesPanel } from "./invoices-panel.tsx";

const COLLECTORS: Readonly<Record<Payments["collector"], string>> = {
  seller: "You invoice fees and usage from the statement.",
  stripe: "Stripe invoices this customer's usage.",
  kinde: "Kinde invoices this customer, and has its payments.",
};

interface Props {
  readonly accountId: string;
  readonly cycle: { readonly name: string; readonly endMs: number };
  readonly externalId?: string;
  readonly hasInvoices: boolean;
  /** Goes between the payments and the invoices. */
  readonly children: ReactNode;
}

/** What the customer pays next, owes, has as credit and has bought: the amounts that its hosted page shows. */
export function PaymentsPanels({ accountId, cycle, externalId, hasInvoices, children }: Props): ReactNode {
  const payments = usePeriodQuery(api.billing.payments.ofAccount, { accountId }, () => cycle.endMs);
  const statement = useQuery(
    api.statements.ofAccount,
    payments?.nextPayment === null ? { accountId, cycle: cycle.name } : "skip",
  );
  const soFar = statement && hasCharges(statement) ? totalText(statement) : null;
  return (
    <>
      {payments && hasSummary(payments, soFar) && (
        <Panel id="payments" title="Payments" about={renewalText(payments) ?? COLLECTORS[payments.collector]}>
          <PaymentSummary payments={payments} soFar={soFar} />
        </Panel>
      )}
      {children}
      {(hasInvoices || Boolean(payments?.purchases.count)) && (
        <InvoicesPanel accountId={accountId} externalId={externalId} purchases={payments?.purchases} />
      )}
    </>
  );
}
