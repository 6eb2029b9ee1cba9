"use client";

import { useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import type { ReactNode } from "react";
import { featureOfRefusal } from "../../../lib/rules/gate/refusal-text.ts";
import { displayOf } from "../../../lib/shared/unit-text.ts";
import { RequestedAmount } from "../../components/jobs/refused-jobs.tsx";
import { api } from "../../../convex/_generated/api";
import type { CustomerRow } from "../../../convex/model/dashboard/customerList.ts";
import { Amount } from "../../components/billing/amount.tsx";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { ButtonLink } from "../../components/ui/button.tsx";
import { formatCount } from "../../components/ui/format.ts";
import { Panel } from "../../components/ui/panel.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { LocalTimestamp } from "../../components/ui/time.tsx";
import { Charges, CustomerName, LimitUsageText, StatusBadge } from "../accounts/customer-cells.tsx";
import { refusalReason } from "../accounts/refusal-reason.ts";
import { OwnerLink } from "../owner-link.tsx";

function Rows(props: {
  rows: readonly CustomerRow[];
  none: string;
  children: (row: CustomerRow) => ReactNode;
}): ReactNode {
  if (props.rows.length === 0) return <p className="text-sm text-muted">{props.none}</p>;
  return (
    <ul className="flex flex-col divide-y divide-line text-sm">
      {props.rows.map((row) => (
        <li key={row.id} className="flex items-center justify-between gap-4 py-2.5 first:pt-0 last:pb-0">
          {props.children(row)}
        </li>
      ))}
    </ul>
  );
}

function ViewAll({ query, what }: { query: string; what: string }): ReactNode {
  return (
    <ButtonLink size="sm" href={`/ops/accounts?${query}`}>
      View all<span className="sr-only"> {what}</span>
    </ButtonLink>
  );
}

export function TopCustomersPanel({ rows }: { rows: readonly CustomerRow[] }): ReactNode {
  const hasCharges = rows.some(({ charges }) => Object.keys(charges).length > 0);
  return (
    <Panel
      id="top-customers"
      title="Top customers"
      about={`By ${hasCharges ? "charges" : "usage"} in their current cycle.`}
      aside={<ViewAll query="sort=charges" what="by charges" />}
    >
      <Rows rows={rows} none="No customer has usage in its current cycle.">
        {(row) => (
          <>
            <CustomerName row={row} />
            <span className="shrink-0 text-right font-medium tabular-nums">
              {hasCharges ? <Charges charges={row.charges} /> : <UsedAmount row={row} />}
            </span>
          </>
        )}
      </Rows>
    </Panel>
  );
}

/** The usage of several features has only whole units in common. */
function UsedAmount({ row: { usedUnits, gauge } }: { row: CustomerRow }): ReactNode {
  return gauge?.usedUnits === usedUnits ? (
    <Amount units={usedUnits} feature={gauge.feature} />
  ) : (
    formatCount(usedUnits, "unit")
  );
}

export function LimitsPanel({ rows }: { rows: readonly CustomerRow[] }): ReactNode {
  return (
    <Panel
      id="limits"
      title="At or near a limit"
      about="Blocked customers first."
      aside={<ViewAll query="sort=limit" what="by limit" />}
    >
      <Rows rows={rows} none="No customer is near a limit.">
        {(row) => (
          <>
            <span className="min-w-0">
              <OwnerLink account={row} />
              <span className="block text-xs text-muted">
                {row.status === "paused" ? "The job rate is set to 0" : <LimitUsageText gauge={row.gauge} />}
              </span>
            </span>
            <StatusBadge status={row.status} />
          </>
        )}
      </Rows>
    </Panel>
  );
}

type Refused = FunctionReturnType<typeof api.dashboard.overview.refusals>[number];

const REFUSAL_COLUMNS: readonly Column<Refused>[] = [
  { name: "Customer", cell: ({ account }) => <OwnerLink account={account} /> },
  { name: "Reason", isWide: true, cell: ({ refusal }) => <Reason refusal={refusal} /> },
  {
    name: "Requested",
    isNumber: true,
    cell: (row) => <RequestedAmount row={row} />,
  },
  { name: "Time", cell: ({ atMs }) => <LocalTimestamp ms={atMs} /> },
];

function Reason({ refusal }: Pick<Refused, "refusal">): string {
  return refusalReason(refusal, displayOf(useFeatureUnit()(featureOfRefusal(refusal))));
}

export function RefusalsPanel(): ReactNode {
  const rows = useQuery(api.dashboard.overview.refusals, {});
  return (
    <Panel id="refusals" title="Recent refusals" about="The latest refused request of each customer.">
      {rows === undefined ? (
        <Loading what="refusals" rows={1} />
      ) : rows.length === 0 ? (
        <p className="text-sm text-muted">No recent refusals.</p>
      ) : (
        <Table label="Recent refusals" columns={REFUSAL_COLUMNS} rows={rows} keyOf={({ id }) => id} />
      )}
    </Panel>
  );
}
