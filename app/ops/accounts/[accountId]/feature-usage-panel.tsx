"use client";

import type { FunctionReturnType } from "convex/server";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api.js";
import { Balances } from "../../../components/balances.tsx";
import { formatUnits } from "../../../components/format.ts";
import { freeFigure, limitFigure } from "../../../components/limit-text.ts";
import { Panel } from "../../../components/panel.tsx";
import { Loading } from "../../../components/states.tsx";
import { type Column, Table } from "../../../components/table.tsx";
import { hasBalances, nextChangeMs, totalsOf } from "../../../components/usage-totals.ts";
import { useUntilEnd } from "../../../components/use-until-end.ts";

type Row = FunctionReturnType<typeof api.usage.ofAccount>[number];

const COLUMNS: readonly Column<Row>[] = [
  { name: "Feature", cell: ({ feature }) => <span className="font-medium">{feature}</span> },
  { name: "Used", isNumber: true, cell: (row) => formatUnits(totalsOf(row).usedUnits) },
  { name: "Held", isNumber: true, cell: (row) => formatUnits(totalsOf(row).heldUnits) },
  { name: "Available", isNumber: true, cell: ({ limit, freeUnits }) => freeFigure(limit, freeUnits) },
  { name: "Limit", isNumber: true, cell: ({ limit }) => limitFigure(limit) },
  { name: "Unbilled: late", isNumber: true, cell: ({ lateUnits }) => formatUnits(lateUnits) },
  { name: "Unbilled: over cap", isNumber: true, cell: ({ overCapUnits }) => formatUnits(overCapUnits) },
];

export function FeatureUsagePanel({ accountId }: { accountId: string }): ReactNode {
  const rows = useUntilEnd(api.usage.ofAccount, { accountId }, (all) => Math.min(...all.map(nextChangeMs)));
  return (
    <>
      <Panel
        id="features"
        title="Usage by feature"
        about="Unbilled work was reported after a job ended, or beyond its hold."
      >
        {rows === undefined ? (
          <Loading what="usage" rows={2} />
        ) : (
          <Table label="Usage by feature" columns={COLUMNS} rows={rows} keyOf={({ feature }) => feature} />
        )}
      </Panel>
      {rows?.filter(hasBalances).map((usage) => (
        <Panel
          key={usage.feature}
          id={`balances-${usage.feature}`}
          title={`Balances and caps: ${usage.feature}`}
        >
          <Balances usage={usage} />
        </Panel>
      ))}
    </>
  );
}
