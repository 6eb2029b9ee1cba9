"use client";

import type { FunctionReturnType } from "convex/server";
import { Users } from "lucide-react";
import Link from "next/link";
import { api } from "../../../convex/_generated/api";
import { planName } from "../../app/plan/plans.ts";
import { Badge } from "../../components/badge.tsx";
import { ButtonLink, linkClass } from "../../components/button.tsx";
import { formatUnits } from "../../components/format.ts";
import { ofLimit, wholeOf } from "../../components/limit-text.ts";
import { filterBy, FilteredList } from "../../components/filtered-list.tsx";
import { optionsOf } from "../../components/list-controls.tsx";
import { MeterBar } from "../../components/meter-bar.tsx";
import { Panel, ScreenHead } from "../../components/panel.tsx";
import { Empty } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Instant } from "../../components/time.tsx";
import { useFilter, useTextFilter } from "../../components/use-filter.ts";
import { useList } from "../../components/use-list.ts";
import { isAtProvider } from "../../../lib/billing/provider.ts";

export type AccountRow = FunctionReturnType<typeof api.screensAccounts.list>["accounts"][number];

const FILTERS = {
  all: "All accounts",
  overdue: "Invoice overdue",
  deleted: "Deleted customers",
  lab: "Temporary lab accounts",
} as const;

const COLUMNS: readonly Column<AccountRow>[] = [
  {
    name: "Account",
    cell: ({ id, name, email }) => (
      <span className="block max-w-56">
        <Link
          href={`/ops/accounts/${id}`}
          prefetch={false}
          className={`${linkClass} block truncate`}
          title={name}
        >
          {name}
        </Link>
        {email !== null && email !== name && (
          <span className="block truncate text-xs text-muted">{email}</span>
        )}
      </span>
    ),
  },
  {
    name: "Plan",
    cell: ({ provider, planKey, localPlanKey }) =>
      isAtProvider({ provider }) ? planName(planKey) : (localPlanKey ?? "Managed locally"),
  },
  { name: "Tokens in this cycle", cell: (account) => <Usage account={account} /> },
  { name: "Status", cell: (account) => <AccountState account={account} /> },
  { name: "Created", cell: ({ createdAtMs }) => <Instant ms={createdAtMs} /> },
  {
    name: "Details",
    isActions: true,
    cell: ({ id, name }) => (
      <ButtonLink size="sm" href={`/ops/accounts/${id}`}>
        Details<span className="sr-only"> of {name}</span>
      </ButtonLink>
    ),
  },
];

/** Everybody who has an account, the newest first. */
export function AccountsScreen() {
  const [filter, setFilter] = useFilter("only", FILTERS, "all");
  const [text, setText] = useTextFilter();
  const list = useList(api.screensAccounts.list, {
    ...(filter === "all" ? {} : { only: filter }),
    ...(text === "" ? {} : { text }),
  });
  return (
    <>
      <ScreenHead title="Accounts">Customers, their plans and current usage.</ScreenHead>
      <Panel id="accounts" title="Accounts">
        <FilteredList
          search={{
            label: "Search accounts",
            placeholder: "Name, email or ID…",
            value: text,
            onSearch: setText,
          }}
          filters={[filterBy("Account filter", optionsOf(FILTERS), filter, setFilter)]}
          list={list}
          rows={list.page?.accounts}
          what="accounts"
          loadingRows={6}
          noneYet={
            <Empty icon={Users} title="No accounts yet">
              Accounts are created at first sign-in or through the API.
            </Empty>
          }
        >
          {(accounts) => <Table label="Accounts" columns={COLUMNS} rows={accounts} keyOf={({ id }) => id} />}
        </FilteredList>
      </Panel>
    </>
  );
}

function Usage({ account: { usedUnits, heldUnits, limit } }: { account: AccountRow }) {
  const of = ofLimit(limit);
  const held = heldUnits > 0 ? `, ${formatUnits(heldUnits)} held` : "";
  return (
    <span className="flex max-w-52 flex-col gap-1">
      <span className="tabular-nums">
        {formatUnits(usedUnits)} <span className="text-muted">{`${of}${held}`}</span>
      </span>
      <MeterBar
        isSmall
        label={`${formatUnits(usedUnits)} used ${of}${held}`}
        whole={wholeOf(limit)}
        parts={[
          { name: "used", units: usedUnits, look: "used" },
          { name: "held", units: heldUnits, look: "held" },
        ]}
      />
    </span>
  );
}

export function AccountState({
  account: { overdueSinceMs, deletedAtMs, source, mergedIntoAccountId },
}: {
  account: Pick<AccountRow, "overdueSinceMs" | "deletedAtMs" | "source" | "mergedIntoAccountId">;
}) {
  if (mergedIntoAccountId !== null) return <Badge>merged</Badge>;
  if (deletedAtMs !== null) return <Badge>deleted</Badge>;
  if (overdueSinceMs !== null) return <Badge tone="bad">overdue</Badge>;
  if (source === "lab") return <Badge>temporary</Badge>;
  // Named by a billing event; nobody has signed in to it.
  if (source === "event") return <Badge tone="accent">not signed in yet</Badge>;
  return <Badge tone="good">active</Badge>;
}
