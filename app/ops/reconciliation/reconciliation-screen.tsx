"use client";

import { Scale } from "lucide-react";
import { api } from "../../../convex/_generated/api";
import { filterBy, FilteredList } from "../../components/filtered-list.tsx";
import { optionsOf } from "../../components/list-controls.tsx";
import { Panel, ScreenHead } from "../../components/panel.tsx";
import { Empty } from "../../components/states.tsx";
import { useFilter, useTextFilter } from "../../components/use-filter.ts";
import { useList } from "../../components/use-list.ts";
import { MeterTable } from "./meter-table.tsx";
import { RunPanel } from "./run-panel.tsx";

const FILTERS = {
  all: "All meters",
  trouble: "Needs attention",
  unproven: "Not verified",
  repaired: "Repaired by the last run",
} as const;

/** Whether the provider's meters show what the ledger says, for every account. */
export function ReconciliationScreen() {
  const [filter, setFilter] = useFilter("only", FILTERS, "all");
  const [text, setText] = useTextFilter();
  const list = useList(api.screensReconciliation.accounts, {
    ...(filter === "all" ? {} : { only: filter }),
    ...(text === "" ? {} : { text }),
  });
  return (
    <>
      <ScreenHead title="Reconciliation" docs="concepts#the-ledger">
        Compares the provider&apos;s meters with the ledger and repairs differences.
      </ScreenHead>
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
          noneYet={
            <Empty icon={Scale} title="No meters yet">
              Meters are created when an account first records usage.
            </Empty>
          }
        >
          {(accounts) => <MeterTable accounts={accounts} />}
        </FilteredList>
      </Panel>
    </>
  );
}
