"use client";

import { useConvex } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { LIST_CSV_HEADER, listedStatementCsvRows } from "../../../lib/rules/statements/csv.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { formatUnits } from "../../components/ui/format.ts";
import { saveCsv } from "../../components/ui/save-csv.ts";

type Page = FunctionReturnType<typeof api.statements.list>;

/**
 * Downloads the same CSV as `GET /statements?format=csv`. The charges come from the ledger, and only the costs
 * from the dashboard's precomputed totals.
 */
export function ExportStatements({ month }: { month: string }): ReactNode {
  const convex = useConvex();
  const [readCount, setReadCount] = useState(0);

  async function download(): Promise<void> {
    const parts = [LIST_CSV_HEADER];
    // `afterMs` bypasses the query cache, which could return a page from before a cycle ended.
    const args = { cycle: month, limit: 100, withCosts: true, afterMs: Date.now() };
    let cursor: string | null = null;
    do {
      const page: Page = await convex.query(api.statements.list, { ...args, cursor });
      parts.push(...page.statements.map(listedStatementCsvRows));
      setReadCount(parts.length - 1);
      ({ cursor } = page);
    } while (cursor !== null);
    saveCsv(`statements-${month}.csv`, parts);
  }

  return (
    <ActionButton isRead run={() => download().finally(() => setReadCount(0))} failure="Could not export">
      {readCount ? `Exporting… ${formatUnits(readCount)}` : "Export CSV"}
    </ActionButton>
  );
}
