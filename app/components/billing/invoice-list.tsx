"use client";

import { type ReactNode, useState } from "react";
import type { Payments } from "../../../convex/model/subscriptions/payments/view.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import type { InvoiceView } from "../../../lib/providers/stripe/invoices.ts";
import { SECOND_MS } from "../../../lib/shared/durations.ts";
import { Badge, type Tone } from "../ui/badge.tsx";
import { Button } from "../ui/button.tsx";
import { ExternalLink } from "../ui/external-link.tsx";
import { formatCount, formatInstant } from "../ui/format.ts";
import { paymentNoteOf } from "./payment-note.ts";
import { totalsText } from "../../../lib/rules/billing/totals-text.ts";

const TONES: Readonly<Record<string, Tone>> = { paid: "good", open: "warn", uncollectible: "bad" };
/** Stripe's words, where a customer would not know them. */
const STATUS_NAMES: Readonly<Record<string, string>> = {
  void: "canceled",
  open: "due",
  uncollectible: "unpaid",
};
const SOURCES = { checkout: "Prepaid pack", auto_top_up: "Automatic top-up" } as const;
const SHOWN_AT_FIRST = 6;

type Purchase = Payments["purchases"]["newest"][number];
type Row = Pick<InvoiceView, "id" | "url" | "createdAtMs" | "status" | "total" | "currency"> & {
  readonly name: string;
  readonly notes: readonly (string | null | false)[];
};

const packName = ({ source, description }: Purchase): string => `${SOURCES[source]}: ${description}`;
const returnedText = ({ returnedAmount, currency }: Purchase): string | false =>
  Number(returnedAmount) !== 0 && `${formatMoney(returnedAmount, currency)} returned`;

/** An automatic top-up's grant has its invoice's ID as key. */
const invoiceIdOf = ({ invoiceId, grantKey }: Purchase): string => invoiceId ?? grantKey;

/** A pack and its invoice are one row. */
function rowsOf(invoices: readonly InvoiceView[], packs: readonly Purchase[]): Row[] {
  const invoiced = invoices.map((invoice): Row => {
    const pack = packs.find((each) => invoiceIdOf(each) === invoice.id);
    const status = invoice.status === "paid" && Number(invoice.total) < 0 ? "credit" : invoice.status;
    const notes = [paymentNoteOf(invoice), ...(pack ? [packName(pack), returnedText(pack)] : [])];
    return { ...invoice, status, name: `Invoice ${invoice.number ?? invoice.id}`, notes };
  });
  const bought = packs
    .filter((pack) => !invoices.some(({ id }) => id === invoiceIdOf(pack)))
    .map((pack): Row => {
      const row = { id: pack.grantKey, url: null, status: "paid", total: pack.amount };
      return { ...pack, ...row, name: packName(pack), notes: ["Before tax", returnedText(pack)] };
    });
  // Stripe's times are whole seconds, so a top-up at 5.9 s would otherwise seem older than a pack at 5.1 s.
  const secondOf = ({ createdAtMs }: Row): number => Math.floor(createdAtMs / SECOND_MS);
  return [...invoiced, ...bought].toSorted((a, b) => secondOf(b) - secondOf(a));
}

/** The newest invoices and purchases and all open invoices, with a button for the rest. */
export function InvoiceList(props: {
  invoices: readonly InvoiceView[];
  purchases?: Payments["purchases"];
  emptyText?: string;
}): ReactNode {
  const { count = 0, totals = {}, newest = [] } = props.purchases ?? {};
  const [showsAll, setShowsAll] = useState(false);
  const rows = rowsOf(props.invoices, newest);
  const shown = rows.filter(({ status }, index) => showsAll || index < SHOWN_AT_FIRST || status === "open");
  if (rows.length === 0) return <p className="text-sm text-muted">{props.emptyText ?? "No invoices yet."}</p>;
  return (
    <>
      <ul className="flex flex-col divide-y divide-line text-sm">
        {shown.map(({ id, name, url, createdAtMs, notes, status, total, currency }) => (
          <li key={id} className="flex items-center gap-x-2 py-2.5 first:pt-0 last:pb-0 sm:gap-x-4">
            <div className="min-w-0 flex-1 wrap-anywhere">
              {url === null ? name : <ExternalLink href={url}>{name}</ExternalLink>}
              <p className="mt-0.5 text-xs text-muted">
                {[formatInstant(createdAtMs), ...notes].filter(Boolean).join(" · ")}
              </p>
            </div>
            <Badge tone={status === "credit" ? "accent" : TONES[status]}>
              {STATUS_NAMES[status] ?? status}
            </Badge>
            <div className="min-w-16 shrink-0 text-right tabular-nums">{formatMoney(total, currency)}</div>
          </li>
        ))}
      </ul>
      {count > 1 && (
        <p className="text-xs text-muted">
          {formatCount(count, "pack")} in total: {totalsText(totals) || "no charge"}, before tax.
        </p>
      )}
      {shown.length < rows.length && (
        <Button size="sm" className="self-start" onClick={() => setShowsAll(true)}>
          Show older
        </Button>
      )}
    </>
  );
}
