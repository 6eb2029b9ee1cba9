import { type Cell, csvRow } from "../../shared/csv.ts";
import { allowanceOf, type LimitUsage } from "./limit-status.ts";
import type { Amounts } from "./totals.ts";

/* The customer list as CSV, for the API and the dashboard's export. New columns go last. */

interface CustomerRow extends Record<"externalId" | "email" | "planKey" | "status", string | null> {
  readonly id: string;
  readonly name: string;
  readonly stage?: string;
  readonly planVersion?: number;
  readonly gauge: LimitUsage | null;
  readonly charges: Amounts;
  readonly createdAtMs: number;
}

export const CUSTOMERS_CSV_HEADER: string =
  "accountId,externalId,name,email,plan,status,feature,usedUnits,limitUnits,cap,currency,amount," +
  "createdAt,stage,planVersion,includedUnits\r\n";

/** Returns a customer's CSV rows: one for each currency of its charges, or a single row if there are no charges. */
export function customerCsvRows(row: CustomerRow): string {
  const { feature = null, usedUnits = null, cap, included } = row.gauge ?? {};
  const customer = [row.id, row.externalId, row.name, row.email, row.planKey, row.status];
  const usage = [feature, usedUnits, row.gauge && allowanceOf(row.gauge), cap?.key ?? null];
  const charges = Object.entries(row.charges).map(([currency, decimal]): Cell[] => [currency, { decimal }]);
  const createdAt = new Date(row.createdAtMs).toISOString();
  const last = [createdAt, row.stage ?? null, row.planVersion ?? null, included?.units ?? null];
  return (charges.length === 0 ? [[null, null]] : charges)
    .map((charge) => csvRow([...customer, ...usage, ...charge, ...last]))
    .join("");
}
