"use client";

import { useQuery } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { StatementRow } from "../../../convex/model/dashboard/months.ts";
import { COST_CURRENCY } from "../../../lib/rules/dashboard/margin.ts";
import { StatementLines } from "../../components/statements/statement-lines.tsx";
import { Badge } from "../../components/ui/badge.tsx";
import { Button } from "../../components/ui/button.tsx";
import { cycleDates } from "../../components/billing/cycle-text.ts";
import { Dialog, DialogActions } from "../../components/forms/dialog.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { Charges, CustomerName, usePlanName } from "../accounts/customer-cells.tsx";

const MODEL_COLUMNS: Column<StatementRow>[] = [
  { name: "Model cost", isNumber: true, cell: ({ models }) => models && <Usd amount={models.cost} /> },
  { name: "Margin", isNumber: true, cell: ({ models }) => models && <Usd amount={models.margin} /> },
];

function Usd({ amount }: { amount: string | null }): ReactNode {
  if (amount === null) return <span className="text-muted">Not known</span>;
  return (
    <span className={Number(amount) < 0 ? "text-bad" : ""}>
      <Charges charges={{ [COST_CURRENCY]: amount }} />
    </span>
  );
}

function columnsOf(
  hasCalls: boolean,
  planName: (planKey: string) => string,
  onView: (row: StatementRow) => void,
): Column<StatementRow>[] {
  return [
    { name: "Customer", cell: ({ account, cycle }) => <CustomerName row={account} statement={cycle.name} /> },
    { name: "Plan", cell: ({ planKeys }) => planKeys.map(planName).join(", ") || "No plan" },
    { name: "Cycle (UTC)", cell: ({ cycle }) => cycleDates(cycle) },
    {
      name: "Status",
      cell: ({ isOpen }) => <Badge tone={isOpen ? "accent" : "neutral"}>{isOpen ? "Open" : "Closed"}</Badge>,
    },
    {
      name: "Total",
      isNumber: true,
      cell: ({ charges, packs, isUnpriced }) => (
        <>
          <Charges charges={charges} />
          {packs && (
            <span className="block text-xs text-muted">
              Packs, paid separately: <Charges charges={packs} />
            </span>
          )}
          {isUnpriced && <span className="block text-xs text-muted">Some usage has no price</span>}
        </>
      ),
    },
    ...(hasCalls ? MODEL_COLUMNS : []),
    {
      name: "Lines",
      isActions: true,
      cell: (row) => (
        <Button size="sm" onClick={() => onView(row)}>
          View
          <span className="sr-only">
            {" "}
            the statement of {row.account.name}, {cycleDates(row.cycle)}
          </span>
        </Button>
      ),
    },
  ];
}

export function StatementTable({
  rows,
  hasCalls,
}: {
  rows: readonly StatementRow[];
  hasCalls: boolean;
}): ReactNode {
  const planName = usePlanName();
  const [viewed, setViewed] = useState<StatementRow | null>(null);
  const [isOpen, setIsOpen] = useState(false);
  const close = (): void => setIsOpen(false);
  const columns = columnsOf(hasCalls, planName, (row) => {
    setViewed(row);
    setIsOpen(true);
  });
  return (
    <>
      <Table
        label="Statements"
        columns={columns}
        rows={rows}
        keyOf={({ account, cycle }) => `${account.id} ${cycle.name}`}
      />
      {viewed !== null && (
        <Dialog
          isOpen={isOpen}
          onClose={close}
          isWide
          isForReading
          title={`Statement of ${viewed.account.name}`}
          description={`${cycleDates(viewed.cycle)} (UTC)`}
        >
          <Lines row={viewed} />
          <DialogActions>
            <Button onClick={close}>Close</Button>
          </DialogActions>
        </Dialog>
      )}
    </>
  );
}

function Lines({ row: { account, cycle } }: { row: StatementRow }): ReactNode {
  const statement = useQuery(api.statements.ofAccount, { accountId: account.id, cycle: cycle.name });
  const planName = usePlanName();
  if (statement === undefined) return <Loading what="the statement" rows={2} />;
  return <StatementLines statement={statement} hasLinks={false} nameOfPlan={planName} />;
}
