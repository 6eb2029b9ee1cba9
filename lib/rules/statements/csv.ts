import { type Cell, csvRow } from "../../shared/csv.ts";
import type { Adjustment } from "./adjustments.ts";
import type { Cycle } from "../billing/cycle.ts";
import type { FeeLine } from "../pricing/fee-lines.ts";

/** Statements as CSV, for the API and the dashboard's export. */

type Line = Record<"feature" | "reconciliation", string> &
  Record<"units" | "correctionUnits" | "projectedUnits" | "includedUnits" | "prepaidUnits", number> &
  Record<
    "plan" | "currency" | "unitPrice" | "amount" | "correctionAmount" | "projectedAmount" | "total",
    string | null
  > & { providerUnits: number | null; display?: { decimals: number } };

interface Statement {
  readonly cycle: Cycle;
  readonly isOpen: boolean;
  readonly lines: readonly Line[];
  readonly fees: readonly FeeLine[];
  readonly adjustments: readonly Adjustment[];
}

interface CustomerStatement extends Statement {
  readonly accountId: string;
  readonly externalId: string | null;
  readonly name: string;
  readonly email: string | null;
}

const decimal = (amount?: string | null): Cell => (typeof amount === "string" ? { decimal: amount } : null);

/** Only a usage line has an `estimatedAmount`, so that column still adds up to the usage amount. */
type Row = Partial<Line> & {
  readonly type: "usage" | "fee" | "adjustment";
  readonly reason?: string;
  readonly seats?: number | null;
};

/** The names and order of the columns are part of the API. */
const COLUMNS: Readonly<Record<string, (row: Row) => Cell | undefined>> = {
  feature: (row) => row.feature,
  plan: (row) => row.plan,
  units: (row) => row.units,
  correctionUnits: (row) => row.correctionUnits,
  currency: (row) => row.currency,
  unitPrice: (row) => decimal(row.unitPrice),
  estimatedAmount: (row) => decimal(row.amount),
  correctionAmount: (row) => decimal(row.correctionAmount),
  projectedUnits: (row) => row.projectedUnits,
  projectedAmount: (row) => decimal(row.projectedAmount),
  reconciliation: (row) => row.reconciliation,
  providerUnits: (row) => row.providerUnits,
  includedUnits: (row) => row.includedUnits,
  prepaidUnits: (row) => row.prepaidUnits,
  type: (row) => row.type,
  seats: (row) => row.seats,
  total: (row) => decimal(row.total),
  reason: (row) => row.reason,
};

function yearlyReason({ per, interval, untilMs }: FeeLine): string | undefined {
  if (per === "year") return `Yearly fee until ${new Date(untilMs).toISOString()}`;
  return interval === "year" ? "A twelfth of a yearly fee" : undefined;
}

function rowsOf({ lines, fees, adjustments }: Statement): Row[] {
  return [
    ...lines.map((row): Row => ({ type: "usage", ...row })),
    ...fees.map((fee): Row => ({
      type: "fee",
      plan: fee.plan,
      seats: fee.seats,
      currency: fee.currency,
      total: fee.amount,
      reason: yearlyReason(fee),
    })),
    ...adjustments.map(({ currency, amount, reason }): Row => ({
      type: "adjustment",
      currency,
      total: amount,
      reason,
    })),
  ];
}

const CUSTOMER_COLUMNS: Readonly<Record<string, (row: CustomerStatement) => Cell>> = {
  accountId: (row) => row.accountId,
  externalId: (row) => row.externalId,
  cycle: (row) => row.cycle.name,
  cycleStart: (row) => new Date(row.cycle.startMs).toISOString(),
  cycleEnd: (row) => new Date(row.cycle.endMs).toISOString(),
  isOpen: (row) => String(row.isOpen),
};
/** These come last, so that programs that read columns by position keep working. */
const CONTACT_COLUMNS: typeof CUSTOMER_COLUMNS = { name: (row) => row.name, email: (row) => row.email };

/** The last column of every file. With 3, a usage line's 1,500 units are shown as 1.5. Its `unitPrice` is for one unit. */
const SCALE_COLUMN = "decimals";
const scaleOf = ({ type, display }: Row): Cell => (type === "usage" ? (display?.decimals ?? 0) : null);

const CUSTOMER_NAMES = [CUSTOMER_COLUMNS, COLUMNS, CONTACT_COLUMNS].flatMap((each) => Object.keys(each));
export const CUSTOMER_CSV_HEADER = csvRow([...CUSTOMER_NAMES, SCALE_COLUMN]);
/** Only the list of all customers has costs, because a seller may pass one customer's file on. */
export const LIST_CSV_HEADER = csvRow([...CUSTOMER_NAMES, "modelCost", "margin", SCALE_COLUMN]);

const cellsOf = <Each>(
  columns: Readonly<Record<string, (row: Each) => Cell | undefined>>,
  row: Each,
): Cell[] => Object.values(columns).map((cellOf) => cellOf(row) ?? null);

function customerCellsOf(each: CustomerStatement, row: Row): Cell[] {
  return [...cellsOf(CUSTOMER_COLUMNS, each), ...cellsOf(COLUMNS, row), ...cellsOf(CONTACT_COLUMNS, each)];
}

export function customerStatementCsvRows(each: CustomerStatement): string {
  return rowsOf(each)
    .map((row) => csvRow([...customerCellsOf(each, row), scaleOf(row)]))
    .join("");
}

/** A statement's cost and margin are on its first row only, so that their columns add up. */
export function listedStatementCsvRows(
  each: CustomerStatement & { models?: Record<"cost" | "margin", string | null> },
): string {
  return rowsOf(each)
    .map((row, index) => {
      const models = index === 0 ? each.models : undefined;
      return csvRow([
        ...customerCellsOf(each, row),
        decimal(models?.cost),
        decimal(models?.margin),
        scaleOf(row),
      ]);
    })
    .join("");
}

/** One statement as CSV with a header row, for the customer's own download. */
export function statementCsv(statement: Statement): string {
  const rows = rowsOf(statement).map((row) => [statement.cycle.name, ...cellsOf(COLUMNS, row), scaleOf(row)]);
  return [["cycle", ...Object.keys(COLUMNS), SCALE_COLUMN], ...rows].map(csvRow).join("");
}
