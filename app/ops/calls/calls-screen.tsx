"use client";

import { MessagesSquare, X } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { Call } from "../../../convex/model/statements/callLog.ts";
import { formatMoney } from "../../../lib/rules/billing/money.ts";
import { formatAmount } from "../../../lib/shared/unit-text.ts";
import { JobStatus } from "../../components/jobs/job-status.tsx";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { Button, ButtonLink, linkClass } from "../../components/ui/button.tsx";
import { CopyButton } from "../../components/ui/copy-button.tsx";
import { Dialog } from "../../components/forms/dialog.tsx";
import { DescriptionRow } from "../../components/ui/fact.tsx";
import { FilteredList } from "../../components/lists/filtered-list.tsx";
import { formatInstantSeconds, formatUnits } from "../../components/ui/format.ts";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { LocalTimestamp } from "../../components/ui/time.tsx";
import { useTextFilter } from "../../components/ui/use-filter.ts";
import { useLastDefined } from "../../components/ui/use-last-defined.ts";
import { useList } from "../../components/lists/use-list.ts";
import { OwnerLink } from "../owner-link.tsx";
import { chargeText } from "./charge-text.tsx";
import { ArchiveNote } from "../../components/lists/archive-note.tsx";
import { RunPanel } from "./run-panel.tsx";

const muted = (text: string): ReactNode => <span className="text-muted">{text}</span>;

function costText({ use, status, units, isEstimated }: Call): ReactNode {
  if (use?.cost !== undefined) return `${isEstimated ? "About " : ""}${formatMoney(use.cost, "USD")}`;
  if (status === "running") return muted("Pending");
  return muted(use === undefined && units === 0 && status === "failed" ? "None" : "Not known");
}

function tokensText({ use }: Call): ReactNode {
  if (use === undefined) return muted("Not reported");
  const { input, cacheRead, cacheWrite, output } = use.tokens;
  return `${formatUnits(input + cacheRead + cacheWrite)} in, ${formatUnits(output)} out`;
}

const COLUMNS: readonly Column<Call>[] = [
  {
    name: "Customer",
    cell: ({ account, startedAtMs }) => (
      <>
        <OwnerLink account={account} />
        <span className="block text-xs whitespace-nowrap text-muted">
          <LocalTimestamp ms={startedAtMs} />
        </span>
      </>
    ),
  },
  {
    name: "Member",
    cell: ({ member }) =>
      member === null ? (
        muted("None")
      ) : (
        <span className="block max-w-32 truncate" title={member}>
          {member}
        </span>
      ),
  },
  {
    name: "Model",
    cell: ({ modelName, status, parentJobId }) => (
      <>
        <span className="block wrap-anywhere">{modelName ?? muted("Not reported")}</span>
        {status !== "completed" && <JobStatus status={status} />}
        {parentJobId !== undefined && (
          <a href={`/ops/calls?text=${parentJobId}`} className={`${linkClass} block text-xs`}>
            View run
          </a>
        )}
      </>
    ),
  },
  { name: "Tokens", isNumber: true, cell: tokensText },
  { name: "Cost", isNumber: true, cell: costText },
  { name: "Charge", isNumber: true, cell: chargeText },
];

function detailsColumn(open: (call: Call) => void): Column<Call> {
  return {
    name: "Actions",
    isActions: true,
    cell: (call) => (
      <Button size="sm" onClick={() => open(call)}>
        Details<span className="sr-only"> of call {call.id}</span>
      </Button>
    ),
  };
}

export function CallsScreen(): ReactNode {
  const [text, setText] = useTextFilter();
  const [accountId, setAccountId] = useTextFilter("customer");
  const list = useList(api.calls.log.list, { text, ...(accountId === "" ? {} : { accountId }) });
  const [opened, setOpened] = useState<Call>();
  const kept = useLastDefined(opened);
  const shown = list.page?.calls.find(({ id }) => id === kept?.id) ?? kept;
  const customer = {
    isActive: accountId !== "",
    field: accountId !== "" && list.page !== undefined && (
      <Button key="customer" onClick={() => setAccountId("")}>
        <span className="sr-only">Remove the filter </span>
        <span className="max-w-56 truncate">Customer: {list.page.account?.name ?? "not found"}</span>
        <X aria-hidden className="size-4" />
      </Button>
    ),
  };
  return (
    <>
      <ScreenHeader title="Calls" docs="model-costs#find-a-call">
        Model calls through the gateway and the SDK, newest first. Prompts and answers are not stored.
      </ScreenHeader>
      {list.page?.run && <RunPanel run={list.page.run} />}
      <Panel id="calls" title="Call log">
        <ArchiveNote what="Calls" beforeMs={list.page?.archivedBeforeMs} />
        <FilteredList
          search={{
            label: "Search calls",
            placeholder: accountId === "" ? "Job ID or customer…" : "Job ID or key…",
            value: text,
            onSearch: setText,
          }}
          filters={[customer]}
          list={list}
          rows={list.page?.calls}
          what="calls"
          loadingRows={6}
          emptyState={
            <EmptyState
              icon={MessagesSquare}
              title="No model calls yet"
              action={<ButtonLink href="/ops/start">Make the first one</ButtonLink>}
            />
          }
        >
          {(calls) => (
            <Table
              label="Calls"
              columns={[...COLUMNS, detailsColumn(setOpened)]}
              rows={calls}
              keyOf={({ id }) => id}
            />
          )}
        </FilteredList>
        {list.page?.hasMoreCustomers && (
          <p className="text-sm text-muted">
            Many customers match, and only the first are shown. Type more of the name.
          </p>
        )}
      </Panel>
      <Dialog isForReading title="Call" isOpen={opened !== undefined} onClose={() => setOpened(undefined)}>
        {shown && <CallFacts call={shown} />}
      </Dialog>
    </>
  );
}

function CallFacts({ call }: { call: Call }): ReactNode {
  const { id, account, member, modelName, status, startedAtMs, units, feature, use, isEstimated } = call;
  const unitName = useFeatureUnit();
  const tokens = {
    "Uncached input": use?.tokens.input,
    "Cache read": use?.tokens.cacheRead || undefined,
    "Cache write": use?.tokens.cacheWrite || undefined,
    Output: use?.tokens.output,
    "Of which reasoning": use?.tokens.reasoning || undefined,
  };
  return (
    <>
      <dl className="flex flex-col gap-2 text-sm">
        <DescriptionRow name="Job ID">
          <span className="font-mono text-xs">{id}</span>
        </DescriptionRow>
        <DescriptionRow name="Status">
          <JobStatus status={status} />
        </DescriptionRow>
        <DescriptionRow name="Started">{formatInstantSeconds(startedAtMs)}</DescriptionRow>
        <DescriptionRow name="Customer">{account.name}</DescriptionRow>
        <DescriptionRow name="Member">{member ?? muted("None")}</DescriptionRow>
        <DescriptionRow name="Model">{modelName ?? muted("Not reported")}</DescriptionRow>
        {Object.entries(tokens).map(
          ([name, count]) =>
            count !== undefined && (
              <DescriptionRow key={name} name={name}>
                {formatAmount(count, "tokens")}
              </DescriptionRow>
            ),
        )}
        {use?.webSearches !== undefined && (
          <DescriptionRow name="Web searches">{use.webSearches}</DescriptionRow>
        )}
        <DescriptionRow name={isEstimated ? "Counted (estimate)" : "Counted"}>
          {formatAmount(units, unitName(feature))}
        </DescriptionRow>
        <DescriptionRow name="Cost">{costText(call)}</DescriptionRow>
        <DescriptionRow name="Charge">{chargeText(call)}</DescriptionRow>
      </dl>
      <div className="flex flex-wrap gap-2">
        <CopyButton text={id} label="Copy job ID" />
        <ButtonLink size="sm" href={`/ops/accounts/${account.id}`}>
          View customer
        </ButtonLink>
      </div>
    </>
  );
}
