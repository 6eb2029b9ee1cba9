"use client";

import type { FunctionArgs } from "convex/server";
import { ReceiptText } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { EntryView } from "../../../convex/model/statements/entryViews.ts";
import { JOB_KIND_DEFAULT } from "../../../lib/rules/gate/types.ts";
import { usageOf } from "../../../lib/rules/ledger/parts.ts";
import { Amount } from "../billing/amount.tsx";
import { KindName } from "../billing/kind-name.tsx";
import { useFigure } from "../billing/use-features.ts";
import { Badge } from "../ui/badge.tsx";
import { lazyDialog } from "../forms/lazy-dialog.tsx";
import { Button } from "../ui/button.tsx";
import { ListBody } from "../lists/list-body.tsx";
import { EmptyState } from "../ui/states.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { LocalTimestamp } from "../ui/time.tsx";
import { type List, useList } from "../lists/use-list.ts";
import { CLICK_CLASSES } from "../links/click-classes.ts";
import { useUsage } from "../usage/use-usage.ts";
import type { ExplanationQuery } from "./explanation-dialog.tsx";
import { ArchiveNote } from "../lists/archive-note.tsx";

/** The dialog is loaded when it first opens, which keeps its texts out of the screen's initial bundle. */
export const ExplanationDialog = lazyDialog(
  async () => (await import("./explanation-dialog.tsx")).ExplanationDialog,
);

export type EntryFilter = Omit<FunctionArgs<typeof api.dashboard.entries.recent>, "cursor">;

const columnsOf = (
  hasJobIds: boolean,
  onWhy: (entry: EntryView) => void,
  renderAction?: (entry: EntryView) => ReactNode,
): readonly Column<EntryView>[] => [
  { name: "Time", cell: (entry) => <EntryTime entry={entry} /> },
  {
    name: "Source",
    cell: (entry) => (
      <>
        <EntrySource entry={entry} hasJobIds={hasJobIds} />
        <EntryKind entry={entry} />
      </>
    ),
  },
  { name: "Class", cell: (entry) => <ClassBadge entry={entry} /> },
  {
    name: "Amount",
    isNumber: true,
    cell: (entry) => <Units entry={entry} />,
  },
  {
    name: "Reason",
    isActions: true,
    cell: (entry) => (
      <span className="inline-flex gap-2">
        {renderAction?.(entry)}
        <Button size="sm" onClick={() => onWhy(entry)}>
          Why?
        </Button>
      </span>
    ),
  },
];

/** A live list of the entries that match a filter, newest first. */
export function EntryList({ filter }: { filter: EntryFilter }) {
  const current = useUsage()?.cycle.name;
  // Pass the cycle explicitly, so that the list switches to the next cycle when the current one ends.
  const list = useList(
    api.dashboard.entries.recent,
    current === undefined ? "skip" : { ...filter, cycle: filter.cycle ?? current },
  );
  return <EntryTable list={list} explanationQuery={api.entries.why} metersHref="/app#meters" />;
}

/** The table of entries, shared by the customer's and the operator's screens. */
export function EntryTable(props: {
  list: List<{
    readonly entries: readonly EntryView[];
    readonly cursor: string | null;
    readonly archivedBeforeMs?: number;
  }>;
  /** The query that explains an entry. Customers and operators use different queries, because their access differs. */
  explanationQuery: ExplanationQuery;
  /** The screen on which this user can view and check the account's meters. */
  metersHref: string;
  /** Identifies jobs by id, as the model call log does, instead of by the job key that the customer chose. */
  hasJobIds?: boolean;
  /** A further button for an entry. */
  renderAction?: (entry: EntryView) => ReactNode;
}) {
  const { list, explanationQuery, metersHref, hasJobIds = false } = props;
  const [selected, setSelected] = useState<EntryView | null>(null);
  const [isDialogOpen, setIsDialogOpen] = useState(false);
  const columns = columnsOf(
    hasJobIds,
    (entry) => {
      setSelected(entry);
      setIsDialogOpen(true);
    },
    props.renderAction,
  );

  return (
    <>
      <ArchiveNote what="Entries" beforeMs={list.page?.archivedBeforeMs} />
      <ListBody
        list={list}
        rows={list.page?.entries}
        what="entries"
        loading="the entries"
        loadingRows={5}
        noMatches={
          <EmptyState icon={ReceiptText} title={list.hasMore ? "No matches on this page" : "No entries"}>
            {list.hasMore
              ? "The next page may have some."
              : "No matching usage in this cycle. Jobs appear when they end, and clicks within a second."}
          </EmptyState>
        }
      >
        {(entries) => <Table label="Entries" columns={columns} rows={entries} keyOf={({ id }) => id} />}
      </ListBody>
      {selected !== null && (
        <ExplanationDialog
          query={explanationQuery}
          entry={selected}
          metersHref={metersHref}
          isOpen={isDialogOpen}
          onClose={() => setIsDialogOpen(false)}
        />
      )}
    </>
  );
}

/** Shows an entry's time. A correction has the time of the entry that it corrects, so its recording time is shown too. */
function EntryTime({ entry: { atMs, bookedAtMs, origin } }: { entry: EntryView }) {
  const isCorrection = origin.kind !== "click" && origin.kind !== "job" && origin.kind !== "event";
  return (
    <>
      <LocalTimestamp ms={atMs} />
      {isCorrection && (
        <span className="block text-xs text-muted">
          recorded <LocalTimestamp ms={bookedAtMs} />
        </span>
      )}
    </>
  );
}

function EntrySource({ entry: { origin, units }, hasJobIds }: { entry: EntryView; hasJobIds: boolean }) {
  switch (origin.kind) {
    case "click":
      return (
        <span className="block max-w-64 truncate">
          Click on <span className="font-mono">/{origin.code}</span>
        </span>
      );
    case "job":
      return (
        <span className="block max-w-64 truncate" title={origin.jobKey}>
          Job <span className="font-mono text-xs">{hasJobIds ? origin.jobId : origin.jobKey}</span>
        </span>
      );
    case "event":
      if (origin.isEarlierTotal) return "Earlier usage of this cycle";
      return (
        <span className="block max-w-64 truncate" title={origin.eventKey}>
          Event <span className="font-mono text-xs">{origin.eventKey}</span>
        </span>
      );
    case "move":
      return "Moved to another agreement's meter";
    case "take_back":
      return "Refunded usage";
    case "carry_over":
      return units < 0 ? "Carried over to the current meter" : "Carried over from a closed meter";
    case "write_off":
      return "Written off";
  }
}

export function EntryKind({
  entry: { kind, count },
}: {
  entry: Pick<EntryView, "kind" | "count">;
}): ReactNode {
  // The kind of a job that names none says nothing.
  if (kind === undefined || (kind === JOB_KIND_DEFAULT && count === undefined)) return null;
  return (
    <span className="block max-w-64 truncate text-xs text-muted">
      <KindName kind={kind} count={count} />
    </span>
  );
}

/** Returns an entry's non-zero included, prepaid and billable units, in the order in which they are spent. */
function partsOf({ units, includedUnits = 0, prepaidUnits = 0 }: EntryView): [name: string, units: number][] {
  return Object.entries({ Included: includedUnits, Prepaid: prepaidUnits, Billable: units }).filter(
    ([, part]) => part !== 0,
  );
}

function Units({ entry }: { entry: EntryView }): ReactNode {
  const figure = useFigure(entry.feature);
  const parts = partsOf(entry);
  return (
    <>
      <Amount units={usageOf(entry)} feature={entry.feature} />
      {parts.length > 1 && (
        <span className="block text-xs text-muted">
          {parts.map(([name, units]) => `${figure(units)} ${name.toLowerCase()}`).join(", ")}
        </span>
      )}
    </>
  );
}

export function ClassBadge({ entry }: { entry: EntryView }) {
  const { origin } = entry;
  if (origin.kind === "take_back") return <Badge tone="accent">Refund</Badge>;
  if (entry.isRefunded) return <Badge tone="accent">Refunded</Badge>;
  if (origin.kind === "click") {
    const { name, tone } = CLICK_CLASSES[origin.class];
    return <Badge tone={tone}>{name}</Badge>;
  }
  if (origin.kind !== "job" && origin.kind !== "event") return <Badge tone="accent">Correction</Badge>;
  if (usageOf(entry) === 0) return <Badge>No usage</Badge>;
  return (
    <span className="inline-flex flex-wrap gap-1">
      {partsOf(entry).map(([name]) => (
        <Badge key={name} tone="good">
          {name}
        </Badge>
      ))}
    </span>
  );
}
