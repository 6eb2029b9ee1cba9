"use client";

import { useConvex } from "convex/react";
import type { FunctionArgs, FunctionReturnType } from "convex/server";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { customerCsvRows, CUSTOMERS_CSV_HEADER } from "../../../lib/rules/dashboard/customer-csv.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { saveCsv } from "../../components/ui/save-csv.ts";

type Filter = Omit<FunctionArgs<typeof api.dashboard.customerList.list>, "cursor">;
type Page = FunctionReturnType<typeof api.dashboard.customerList.list>;

/** Downloads every customer that matches the list's search and filters. */
export function ExportCustomers({ filter }: { filter: Filter }): ReactNode {
  const convex = useConvex();

  async function download(): Promise<void> {
    const parts = [CUSTOMERS_CSV_HEADER];
    let cursor: string | null = null;
    do {
      // Sort by creation time. Other sort orders change with usage, so a customer could move between pages and be
      // missed.
      const args = { ...filter, sort: "newest" as const, isExport: true };
      const page: Page = await convex.query(api.dashboard.customerList.list, { ...args, cursor });
      parts.push(...page.customers.map(customerCsvRows));
      ({ cursor } = page);
    } while (cursor !== null);
    saveCsv("customers.csv", parts);
  }

  return (
    <ActionButton isRead run={download} failure="Could not export">
      Export CSV
    </ActionButton>
  );
}
