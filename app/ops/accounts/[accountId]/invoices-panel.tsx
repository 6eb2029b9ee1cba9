"use client";

import { useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api";
import { InvoiceList } from "../../../components/invoice-list.tsx";
import { Panel } from "../../../components/panel.tsx";
import { Loading } from "../../../components/states.tsx";
import { CheckInvoices } from "../../stripe/check-invoices.tsx";

export function InvoicesPanel({ accountId }: { accountId: string }): ReactNode {
  const invoices = useQuery(api.dashboard.customer.invoices, { accountId });
  return (
    <Panel
      id="invoices"
      title="Invoices"
      about="As last read from Stripe, with discounts and taxes. A renewal has one cycle's usage and the next cycle's fee."
      aside={<CheckInvoices accountId={accountId} />}
    >
      {invoices === undefined ? (
        <Loading what="the invoices" rows={2} />
      ) : (
        <InvoiceList invoices={invoices} />
      )}
    </Panel>
  );
}
