"use client";

import { useQuery } from "convex/react";
import { Pencil, Users } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { CustomerRow } from "../../../convex/model/dashboard/customerList.ts";
import { type CustomerFilter, isSortable } from "../../../lib/rules/dashboard/customer-filters.ts";
import { filterBy, FilteredList } from "../../components/lists/filtered-list.tsx";
import { optionsOf } from "../../components/lists/list-controls.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { useFilter, useTextFilter } from "../../components/ui/use-filter.ts";
import { useList } from "../../components/lists/use-list.ts";
import { RefreshRollup } from "../overview/refresh-rollup.tsx";
import { useIsReadOnly } from "../../components/forms/read-only.tsx";
import { AddCustomer } from "./add-customer.tsx";
import { ChangePlanDialog } from "./change-plan.tsx";
import {
  Charges,
  CustomerName,
  LimitUsageBar,
  usePlanName,
  usePlans,
  StatusAndDebt,
} from "./customer-cells.tsx";
import { ExportCustomers } from "./export-customers.tsx";

const FILTERS = {
  all: "All statuses",
  trial: "On a trial",
  canceled: "Canceled or canceling",
  overdue: "Overdue",
  stopped: "Stopped for debt",
  blocked: "Blocked",
  running_out: "About to run out",
  near: "Near limit",
  no_plan: "No allowance",
  no_subscription: "Paid plan, no subscription",
  uninvoiced: "Paid plan, not invoiced",
  deleted: "Deleted",
} as const satisfies Record<CustomerFilter | "all", string>;

const SORTS = {
  newest: "Newest first",
  charges: "Highest charges",
  limit: "Nearest to limit",
  name: "Name",
} as const;

const columnsOf = (
  planName: (planKey: string | null) => string,
  onChangePlan: ((row: CustomerRow) => void) | null,
): Column<CustomerRow>[] => [
  { name: "Customer", cell: (row) => <CustomerName row={{ ...row, externalId: null }} /> },
  {
    name: "Your ID",
    cell: ({ externalId }) =>
      externalId === null ? (
        <span className="text-muted">None</span>
      ) : (
        <code className="block max-w-36 truncate font-mono text-xs" title={externalId}>
          {externalId}
        </code>
      ),
  },
  {
    name: "Plan",
    cell: (row) => (
      <>
        {row.canChangePlan && onChangePlan !== null ? (
          <button
            type="button"
            title="Change plan"
            onClick={() => onChangePlan(row)}
            className="inline-flex min-h-6 cursor-pointer items-center gap-1.5 text-left hover:text-accent"
          >
            {planName(row.planKey)}
            <Pencil aria-hidden className="size-3 shrink-0 text-muted" />
            <span className="sr-only">: change plan</span>
          </button>
        ) : (
          planName(row.planKey)
        )}
        {row.planVersion !== undefined && (
          <span className="block text-xs whitespace-nowrap text-muted">Version {row.planVersion}</span>
        )}
      </>
    ),
  },
  { name: "Nearest limit", isWide: true, cell: ({ gauge }) => <LimitUsageBar gauge={gauge} /> },
  { name: "Status", cell: (row) => <StatusAndDebt row={row} /> },
  {
    name: "Charges",
    isNumber: true,
    cell: ({ charges, isUnpriced }) => (
      <>
        <Charges charges={charges} />
        {isUnpriced && <span className="block text-xs text-muted">Unpriced usage</span>}
      </>
    ),
  },
];

export function AccountsScreen(): ReactNode {
  const [text, setText] = useTextFilter();
  const [only, setOnly] = useFilter("only", FILTERS, "all");
  const [plan, setPlan] = useTextFilter("plan");
  const [versionText, setVersion] = useTextFilter("version");
  const [sort, setSort] = useFilter("sort", SORTS, "newest");
  const plans = usePlans() ?? [];
  const [changing, setChanging] = useState<CustomerRow>();
  const isReadOnly = useIsReadOnly();
  const columns = columnsOf(usePlanName(), isReadOnly ? null : setChanging);
  const version = plan !== "" && /^[1-9]\d*$/.test(versionText) ? Number(versionText) : undefined;
  const filter = { text, sort, only: only === "all" ? undefined : only, plan: plan || undefined, version };
  const isLocalPlan = plans.some(({ key }) => key === plan);
  const versions = useQuery(api.dashboard.plan.versionNumbers, isLocalPlan ? { key: plan } : "skip") ?? [];
  const versionOptions = [
    ["", "All versions"] as const,
    ...versions.map((each) => [String(each), `Version ${each}`] as const),
  ];
  const choosePlan = (key: string): void => {
    setVersion("");
    setPlan(key);
  };
  const list = useList(api.dashboard.customerList.list, filter);
  const planOptions = [["", "All plans"] as const, ...plans.map(({ key, name }) => [key, name] as const)];
  return (
    <>
      <ScreenHeader
        title="Customers"
        docs="support"
        action={
          <div className="flex gap-2">
            <ExportCustomers filter={filter} />
            {!isReadOnly && <AddCustomer />}
          </div>
        }
      >
        Plans, usage and charges in the current cycle.
      </ScreenHeader>
      <Panel id="accounts" title="All customers" aside={<RefreshRollup />}>
        <FilteredList
          search={{
            label: "Search customers",
            placeholder: "Name, email or ID…",
            value: text,
            onSearch: setText,
          }}
          filters={[
            filterBy("Status", optionsOf(FILTERS), only, setOnly),
            ...(plans.length > 0 ? [filterBy("Plan filter", planOptions, plan, choosePlan)] : []),
            ...(versions.length > 1 || version !== undefined
              ? [filterBy("Version filter", versionOptions, versionText, setVersion)]
              : []),
            // Hide the sort control where the order is fixed. Search results are ordered by the matched text.
            ...(text === "" && isSortable(filter.only, version)
              ? [{ ...filterBy("Sort by", optionsOf(SORTS), sort, setSort), isActive: false }]
              : []),
          ]}
          list={list}
          rows={list.page?.customers}
          what="customers"
          pageNames={["Previous", "Next"]}
          loadingRows={6}
          emptyState={
            <EmptyState icon={Users} title="No customers yet">
              Add one here, or from your backend with the API.
            </EmptyState>
          }
        >
          {(rows) => <Table label="Customers" columns={columns} rows={rows} keyOf={({ id }) => id} />}
        </FilteredList>
      </Panel>
      <ChangePlanDialog customer={changing} onClose={() => setChanging(undefined)} />
    </>
  );
}
