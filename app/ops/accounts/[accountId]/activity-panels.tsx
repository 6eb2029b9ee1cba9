"use client";

import { useQuery } from "convex/react";
import { useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { EntryFilters, useEntryFilter } from "../../../components/entries/entry-filters.tsx";
import { EntryTable } from "../../../components/entries/entry-list.tsx";
import { RefusedJobsPanel } from "../../../components/jobs/refused-jobs.tsx";
import { Button } from "../../../components/ui/button.tsx";
import { cycleMonth } from "../../../components/billing/cycle-text.ts";
import { Panel } from "../../../components/ui/panel.tsx";
import { useList } from "../../../components/lists/use-list.ts";
import { HoldsPanel } from "./holds-panel.tsx";
import { RefundClicksDialog, type RefundTarget } from "../../links/refund-clicks.tsx";
import { AdminOnly } from "../../../components/forms/read-only.tsx";

/**
 * Shows an operator the customer's holds, refusals and entries as the customer sees them, to help with support
 * questions.
 */
export function ActivityPanels({ accountId, cycle }: { accountId: string; cycle: string }) {
  const refused = useList(api.dashboard.refusals.ofAccount, { accountId });
  return (
    <>
      <HoldsPanel accountId={accountId} />
      <RefusedJobsPanel
        list={refused}
        about="Jobs and events refused in the last 30 days, as shown to the customer."
      />
      <EntriesPanel accountId={accountId} cycle={cycle} />
    </>
  );
}

function EntriesPanel({ accountId, cycle: current }: { accountId: string; cycle: string }) {
  const first = useQuery(api.dashboard.entries.firstCycleOfAccount, { accountId }) ?? null;
  // By default, include the entries that were not counted as usage, because customers also ask about those entries.
  const chosen = useEntryFilter(true);
  const { filter } = chosen;
  // Pass the cycle explicitly, so that the list switches to the next cycle when the current one ends.
  const cycle = filter.cycle ?? current;
  const list = useList(api.dashboard.entries.ofAccount, { ...filter, accountId, cycle });
  const [refunding, setRefunding] = useState<RefundTarget>();
  return (
    <Panel
      id="entries"
      title={`Entries in the ${cycleMonth(cycle)} cycle`}
      about="Ledger entries, as shown to the customer."
    >
      <EntryFilters chosen={chosen} current={current} first={first} />
      <EntryTable
        hasJobIds
        list={list}
        explanationQuery={api.entries.whyForOperator}
        metersHref={`/ops/reconciliation/${accountId}`}
        renderAction={({ origin, units, key, isRefunded }) =>
          origin.kind === "click" &&
          units > 0 &&
          !isRefunded && (
            <AdminOnly>
              <Button size="sm" onClick={() => setRefunding({ ...origin, clickKey: key })}>
                Refund click
              </Button>
            </AdminOnly>
          )
        }
      />
      <RefundClicksDialog target={refunding} onClose={() => setRefunding(undefined)} />
    </Panel>
  );
}
