"use client";

import { useQuery } from "convex/react";
import { Scale } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { Answer } from "../../components/ui/answer.tsx";
import { Button, ButtonLink } from "../../components/ui/button.tsx";
import { filterBy, FilteredList } from "../../components/lists/filtered-list.tsx";
import { optionsOf } from "../../components/lists/list-controls.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState } from "../../components/ui/states.tsx";
import { useFilter, useTextFilter } from "../../components/ui/use-filter.ts";
import { useList } from "../../components/lists/use-list.ts";
import { describeDifferences } from "./labels.ts";
import { MeterTable } from "./meter-table.tsx";
import { RunPanel } from "./run-panel.tsx";

const FILTERS = {
  at_provider: "With a provider",
  all: "All meters",
  trouble: "Needs attention",
  differs: "With a difference",
  unproven: "Not verified",
  repaired: "Repaired by the last run",
} as const;

/** Shows, for every account, whether the provider's meters match the ledger. */
export function ReconciliationScreen({ hasEmulator }: { hasEmulator: boolean }) {
  const [filter, setFilter] = useFilter("only", FILTERS, "at_provider");
  const [text, setText] = useTextFilter();
  // A search finds its account even if that has no provider.
  const only = filter === "at_provider" && text !== "" ? "all" : filter;
  const list = useList(api.dashboard.reconciliation.accounts, {
    ...(only === "all" ? {} : { only }),
    ...(text === "" ? {} : { text }),
  });
  return (
    <>
      <ScreenHeader
        title="Reconciliation"
        docs="reconciliation"
        action={hasEmulator && <ButtonLink href="/ops/faults">Cause a difference in Faults</ButtonLink>}
      >
        Compares the provider&apos;s meters with the ledger and repairs differences.
      </ScreenHeader>
      <Differences />
      <RunPanel />
      <Panel id="meters" title="Meters">
        <FilteredList
          search={{
            label: "Search accounts",
            placeholder: "Name, email or ID…",
            value: text,
            onSearch: setText,
          }}
          filters={[filterBy("Meter filter", optionsOf(FILTERS), filter, setFilter)]}
          list={list}
          rows={list.page?.accounts}
          what="meters"
          loadingRows={6}
          emptyState={
            <EmptyState
              icon={Scale}
              title="No meters at a provider"
              action={<Button onClick={() => setFilter("all")}>Show all meters</Button>}
            >
              They appear when a customer of Kinde or Stripe records usage.
            </EmptyState>
          }
        >
          {(accounts) => <MeterTable isCompact accounts={accounts} />}
        </FilteredList>
      </Panel>
    </>
  );
}

function Differences(): ReactNode {
  const found = useQuery(api.dashboard.reconciliation.differences, {});
  const runs = useQuery(api.dashboard.reconciliation.runs, { name: "reconciler" });
  const meters = found?.accounts.flatMap((account) => account.meters);
  const lastRun = runs?.ended[0]?.status;
  const answer = (
    <Answer label="Summary" isBad={meters && runs && (meters.length > 0 || lastRun === "failed")}>
      {describeDifferences(meters ?? [], found?.hasMore === true, lastRun)}
    </Answer>
  );
  if (found === undefined || found.accounts.length === 0) return answer;
  return (
    <>
      {answer}
      <Panel
        id="differences"
        title="Differences"
        about={found.hasMore ? `For all of them, filter the list below by "${FILTERS.differs}".` : undefined}
        aside={
          <ButtonLink size="sm" href="/ops/reviews">
            Open reviews
          </ButtonLink>
        }
      >
        <MeterTable label="Differences" accounts={found.accounts} />
      </Panel>
    </>
  );
}
