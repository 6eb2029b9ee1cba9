import type { ReactNode } from "react";

export interface StatementItem {
  readonly name: ReactNode;
  readonly notes: readonly (string | false)[];
  /** A status or a button, below the notes. */
  readonly extra?: ReactNode;
  readonly quantity?: string;
  readonly price?: ReactNode;
  readonly amount: string;
}

const NUMBER = "pl-4 text-right tabular-nums";
const WIDE_ONLY = `${NUMBER} hidden @lg:table-cell`;

/**
 * A table of line items and their total, as on an invoice. On a phone, the quantity and price are under the
 * description.
 */
export function StatementItemTable(props: {
  items: readonly StatementItem[];
  totalName: string;
  total: string | null;
}): ReactNode {
  return (
    <div className="@container text-sm">
      <table aria-label="Charges" className="w-full">
        <thead>
          <tr className="border-b border-line text-xs text-muted *:pb-2 *:font-medium">
            <th className="text-left">Description</th>
            <th className={WIDE_ONLY}>Quantity</th>
            <th className={WIDE_ONLY}>Price</th>
            <th className={NUMBER}>Amount</th>
          </tr>
        </thead>
        <tbody>
          {props.items.map((item) => (
            <Row key={props.items.indexOf(item)} item={item} />
          ))}
        </tbody>
      </table>
      {props.total !== null && (
        <dl className="flex justify-between gap-12 pt-3 text-base font-semibold @lg:justify-end">
          <dt>{props.totalName}</dt>
          <dd className="text-right tabular-nums">{props.total}</dd>
        </dl>
      )}
    </div>
  );
}

function Row({ item: { name, notes, extra, quantity, price, amount } }: { item: StatementItem }): ReactNode {
  return (
    <tr className="border-b border-line align-top *:py-3">
      <td className="wrap-anywhere">
        <p className="font-medium">{name}</p>
        <p className="tabular-nums @lg:hidden">
          {quantity}
          {quantity && price ? " at " : ""}
          {price}
        </p>
        {notes.map(
          (note) =>
            note && (
              <p key={note} className="text-xs text-muted">
                {note}
              </p>
            ),
        )}
        <div className="mt-1.5 flex flex-wrap items-center gap-x-2 gap-y-1 text-xs text-muted empty:hidden">
          {extra}
        </div>
      </td>
      <td className={WIDE_ONLY}>{quantity}</td>
      <td className={WIDE_ONLY}>{price}</td>
      <td className={`${NUMBER} font-medium whitespace-nowrap`}>{amount}</td>
    </tr>
  );
}
