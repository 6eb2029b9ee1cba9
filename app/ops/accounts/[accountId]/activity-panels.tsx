"use client";

import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { EntryView } from "../../../../convex/model/statements/entryViews.ts";
import { usageOf } from "../../../../lib/rules/ledger/parts.ts";
import { EntryFilters, useEntryFilter } from "../../../components/entries/entry-filters.tsx";
import { EntryTable } from "../../../components/entries/entry-list.tsx";
import { RefusedJobsPanel } from "../../../components/jobs/refused-jobs.tsx";
import { Button } from "../../../components/ui/button.tsx";
import { cycleMonth } from "../../../components/billing/cycle-text.ts";
import { Panel } from "../../../components/ui/panel.tsx";
import { useLastDefined } from "../../../components/ui/use-last-defined.ts";
import { useList } from "../../../components/lists/use-list.ts";
import { HoldsPanel } from "./holds-panel.tsx";
import { RefundDialog, type RefundedEntry } from "./refund.tsx";
import { RefundClicksDialog, type RefundTarget } from "../../links/refund-clicks.tsx";
import { AdminOnly } from "../../../components/forms/read-only.tsx";

interface Props {
  readonly accountId: string;
  readonly cycle: string;
  readonly earlier: readonly string[];
  /** False for a deleted or merged customer, whose jobs and events cannot be refunded. */
  readonly isOpen: boolean;
  readonly isSubscriber: boolean;
}

/**
 * Shows an operator the customer's holds, refusals and entries as the customer sees them, to help with support
 * questions.
 */
export function ActivityPanels(props: Props) {
  const { accountId } = props;
  const refused = useList(api.dashboard.refusals.ofAccount, { accountId });
  return (
    <>
      <HoldsPanel accountId={accountId} />
      <RefusedJobsPanel
        list={refused}
        about="Jobs and events refused in the last 30 days, as shown to the customer."
      />
      <EntriesPanel {...props} />
    </>
  );
}

function EntriesPanel({ accountId, cycle: current, earlier, isOpen, isSubscriber }: Props) {
  // By default, include the entries that were not counted as usage, because customers also ask about those entries.
  const chosen = useEntryFilter(true);
  const { filter } = chosen;
  // Pass the cycle explicitly, so that the list switches to the next cycle when the current one ends.
  const cycle = filter.cycle ?? current;
  const list = useList(api.dashboard.entries.ofAccount, { ...filter, accountId, cycle });
  const [refunding, setRefunding] = useState<RefundTarget>();
  // The dialog is outside the row, which new entries can push off the page.
  const [target, setTarget] = useState<RefundedEntry>();
  const shownTarget = useLastDefined(target);

  function refundOf(entry: EntryView): ReactNode {
    const { id: entryId, origin } = entry;
    if (usageOf(entry) <= 0) return null;
    if (origin.kind === "click")
      return (
        <Button size="sm" onClick={() => setRefunding({ ...origin, clickKey: entry.key })}>
          Refund click
        </Button>
      );
    const key =
      origin.kind === "job"
        ? origin.jobId
        : origin.kind === "event" && !origin.isEarlierTotal && origin.eventKey;
    return (
      isOpen &&
      key && (
        <Button size="sm" onClick={() => setTarget({ entryId, key })}>
          Refund
        </Button>
      )
    );
  }

  return (
    <Panel
      id="entries"
      title={`Entries in the ${cycleMonth(cycle)} cycle`}
      about="Ledger entries, as shown to the customer."
    >
      <EntryFilters chosen={chosen} earlier={earlier} />
      <EntryTable
        hasJobIds
        list={list}
        explanationQuery={api.entries.whyForOperator}
        metersHref={`/ops/reconciliation/${accountId}`}
        renderAction={(entry) => !entry.isRefunded && <AdminOnly>{refundOf(entry)}</AdminOnly>}
      />
      <RefundDialog
        {...{ accountId, cycle, isSubscriber }}
        target={shownTarget}
        isOpen={target !== undefined}
        onClose={() => setTarget(undefined)}
      />
      <RefundClicksDialog target={refunding} onClose={() => setRefunding(undefined)} />
    </Panel>
  );
}
