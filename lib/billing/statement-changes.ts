import { isEmpty, negateParts, type Parts, sumParts } from "../ledger/parts.ts";
import { sum, times } from "./money.ts";

/** What a statement webhook says about one feature under one plan. */
export interface BilledLine extends Required<Parts> {
  readonly feature: string;
  readonly plan: string | null;
  readonly agreementId: string | null;
  readonly currency: string | null;
  readonly unitPrice: string | null;
  readonly amount: string | null;
}

export interface Bill {
  readonly currency: string | null;
  readonly amount: string | null;
  readonly lines: BilledLine[];
}

/** What must be added to `before` to get `after`. It has no lines if they are the same. */
export function billDifference(before: Bill, after: Bill): Bill {
  const lines = new Map<string, BilledLine>();
  const reversed = before.lines.map((line) => ({ ...line, ...sumParts([negateParts(line)]) }));
  for (const line of [...reversed, ...after.lines]) {
    const name = JSON.stringify([line.feature, line.plan, line.agreementId, line.currency, line.unitPrice]);
    const parts = sumParts([lines.get(name) ?? { units: 0 }, line]);
    lines.set(name, {
      ...line,
      ...parts,
      amount: line.unitPrice === null ? null : times(line.unitPrice, parts.units),
    });
  }
  return { ...totalDifference(before, after), lines: [...lines.values()].filter((line) => !isEmpty(line)) };
}

/** A bill on which nothing has a price counts as zero. One that lacks only some prices has an unknown total. */
function totalDifference(before: Bill, after: Bill): Pick<Bill, "currency" | "amount"> {
  const priced = [before, after].filter(({ lines }) => lines.some(({ unitPrice }) => unitPrice !== null));
  const [currency = null, ...others] = new Set(priced.map((bill) => bill.currency));
  if (currency === null || others.length > 0) return { currency: null, amount: null };
  return { currency, amount: sum([after.amount ?? "0", times(before.amount ?? "0", -1)]) };
}
