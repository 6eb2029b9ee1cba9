import { formatMoney } from "./money.ts";

/** Formats sums by currency, such as "$40.00 and €10.00". */
export const totalsText = (totals: Readonly<Record<string, string>>): string =>
  Object.entries(totals)
    .map(([currency, amount]) => formatMoney(amount, currency))
    .join(" and ");
