"use client";

import type { FunctionReturnType } from "convex/server";
import { SearchX } from "lucide-react";
import { api } from "../../../convex/_generated/api";
import type { RefusedJobView } from "../../../convex/dashboard/refusals.ts";
import { featureOfRefusal, requestedUnitsOf } from "../../../lib/rules/gate/refusal-text.ts";
import { formatAmount } from "../../../lib/shared/unit-text.ts";
import { KindName } from "../billing/kind-name.tsx";
import { Badge } from "../ui/badge.tsx";
import { formatUnits } from "../ui/format.ts";
import { ListBody } from "../lists/list-body.tsx";
import { Panel } from "../ui/panel.tsx";
import { EmptyState } from "../ui/states.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { LocalTimestamp } from "../ui/time.tsx";
import { useFeatureUnit } from "../billing/use-features.ts";
import { type List, useList } from "../lists/use-list.ts";
import { useRefusalText } from "./customer-refusal-text.ts";

/** The arguments of the list's first query. */
export const FIRST_REFUSAL_PAGE_ARGS = { cursor: null };

const COLUMNS: readonly Column<RefusedJobView>[] = [
  {
    name: "Request",
    cell: ({ kind, key, isEvent }) => (
      <span className="block max-w-60 truncate" title={key}>
        {isEvent === true ? (
          <Badge>Event</Badge>
        ) : (
          <span className="font-medium">
            <KindName kind={kind} />
          </span>
        )}{" "}
        <span className="font-mono text-xs text-muted">{key}</span>
      </span>
    ),
  },
  { name: "Time", cell: ({ atMs }) => <LocalTimestamp ms={atMs} /> },
  {
    name: "Requested",
    isNumber: true,
    cell: (row) => <RequestedAmount row={row} />,
  },
  {
    name: "Reason",
    isWide: true,
    cell: ({ refusal, times }) => <RefusalReason refusal={refusal} times={times} />,
  },
];

/** A live list of the customer's refused requests, newest first. Renders nothing if there are none. */
export function RefusedJobs() {
  const list = useList(api.dashboard.refusals.recent, {});
  return (
    <RefusedJobsPanel
      list={list}
      about="Jobs and events refused in the last 30 days. Nothing was held or billed."
    />
  );
}

type RefusedPage = FunctionReturnType<typeof api.dashboard.refusals.recent>;

/** The panel of refusals, shared by the customer's and the operator's screens. Renders nothing if there are none. */
export function RefusedJobsPanel({ list, about }: { list: List<RefusedPage>; about: string }) {
  const { page, pages, isLoading } = list;
  if (page === undefined) return null;
  if (page.refused.length === 0 && pages.number === 1 && !isLoading) return null;
  return (
    <Panel id="refused" title="Refused requests" about={about}>
      <ListBody
        list={list}
        rows={page.refused}
        what="refusals"
        loading="the refused requests"
        loadingRows={5}
        noMatches={
          <EmptyState icon={SearchX} title="No refusals on this page">
            Refusals are deleted after 30 days.
          </EmptyState>
        }
      >
        {(refused) => <Table label="Refusals" columns={COLUMNS} rows={refused} keyOf={({ id }) => id} />}
      </ListBody>
    </Panel>
  );
}

export function RequestedAmount({
  row,
}: {
  row: Pick<RefusedJobView, "requestedUnits" | "refusal">;
}): string {
  const unit = useFeatureUnit()(featureOfRefusal(row.refusal));
  return formatAmount(requestedUnitsOf(row), unit);
}

/** Explains a past refusal. It gives no advice, because the quota has changed since. */
function RefusalReason({ refusal, times }: Pick<RefusedJobView, "refusal" | "times">) {
  const { title, detail } = useRefusalText()(refusal);
  return (
    <>
      <span className="block font-medium">{title}</span>
      <span className="block text-xs text-pretty text-muted">{detail}</span>
      {times > 1 && (
        <span className="block text-xs text-pretty text-muted">
          Latest of {formatUnits(times)} additional refusals in this minute.
        </span>
      )}
    </>
  );
}
