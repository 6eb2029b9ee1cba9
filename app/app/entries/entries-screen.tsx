"use client";

import { Download } from "lucide-react";
import { buttonClass } from "../../components/ui/button.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EntryFilters, useEntryFilter } from "../../components/entries/entry-filters.tsx";
import { EntryList } from "../../components/entries/entry-list.tsx";
import { useCycles } from "../statement/use-cycles.ts";

/** The account's ledger, which shows what was counted, what was not, and why. */
export function EntriesScreen() {
  const { earlier } = useCycles();
  const chosen = useEntryFilter(false);
  const { all, cycle, feature, text } = chosen.filter;
  const exported = new URLSearchParams({ all: String(all) });
  if (cycle !== undefined) exported.set("cycle", cycle);
  // Allow a partial export of an earlier cycle. If some of the cycle's entries are archived, the list already tells the
  // user.
  if (cycle !== undefined) exported.set("partial", "true");
  if (feature !== undefined) exported.set("feature", feature);
  return (
    <>
      <ScreenHeader title="Entries" docs="for-your-customers#usage">
        An immutable record of every settled job, usage event, click and correction.
      </ScreenHeader>
      <Panel
        id="entries"
        title="Ledger"
        aside={
          <div className="flex flex-wrap gap-2">
            {(["csv", "ndjson"] as const).map((format) => (
              <a
                key={format}
                download
                href={`/api/v1/usage/entries?${exported.toString()}&format=${format}${format === "csv" ? "&bom=true" : ""}`}
                className={buttonClass("secondary", "sm")}
                title="Export the cycle for the selected features, in time order"
              >
                <Download aria-hidden className="size-4" />
                <span className="sr-only">Export </span>
                {format.toUpperCase()}
              </a>
            ))}
          </div>
        }
      >
        <EntryFilters chosen={chosen} earlier={earlier} />
        {text !== undefined && (
          <p className="text-sm text-muted">Exports ignore the search, and contain the whole cycle.</p>
        )}
        <EntryList filter={chosen.filter} />
      </Panel>
    </>
  );
}
