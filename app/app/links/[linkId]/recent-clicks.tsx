"use client";

import { MousePointerClick } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { EntryView } from "../../../../convex/model/statements/entryViews.ts";
import { ArchiveNote } from "../../../components/lists/archive-note.tsx";
import { Button } from "../../../components/ui/button.tsx";
import { ListBody } from "../../../components/lists/list-body.tsx";
import { FilterField } from "../../../components/lists/list-controls.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { EmptyState } from "../../../components/ui/states.tsx";
import { LocalTimestamp } from "../../../components/ui/time.tsx";
import { useList } from "../../../components/lists/use-list.ts";
import { ClassBadge, ExplanationDialog } from "../../../components/entries/entry-list.tsx";
import type { CycleChoice } from "../../statement/use-cycles.ts";

/** A live list of a link's clicks in one cycle, newest first. */
export function RecentClicks({
  linkId,
  choice: { cycle, field },
}: {
  linkId: string;
  choice: CycleChoice;
}): ReactNode {
  const isCurrent = cycle === field.options[0]?.[0];
  const list = useList(api.dashboard.entries.ofLink, cycle === undefined ? "skip" : { linkId, cycle });
  const [dialog, setDialog] = useState<{ entry: EntryView; isOpen: boolean } | null>(null);
  return (
    <Panel
      id="clicks"
      title="Recent clicks"
      about="Billed and unbilled clicks, newest first."
      aside={<FilterField label="Cycle" className="w-40" {...field} />}
    >
      <ListBody
        list={list}
        rows={list.page?.entries}
        what="clicks"
        loading="the recent clicks"
        noMatches={
          <EmptyState icon={MousePointerClick} title="No recent clicks">
            {list.hasMore
              ? "The next page may have some."
              : isCurrent && "Open the short link, and the click appears within a second."}
          </EmptyState>
        }
      >
        {(entries) => (
          <ul aria-label="Clicks" className="divide-y divide-line text-sm">
            {entries.map((entry) => (
              <li key={entry.id} className="flex items-center gap-2 py-2">
                <div className="flex min-w-0 flex-1 flex-col gap-x-4 sm:flex-row">
                  <span className="shrink-0 text-muted tabular-nums max-sm:text-xs sm:w-48">
                    <LocalTimestamp ms={entry.atMs} />
                  </span>
                  <span className="truncate font-medium sm:w-32 xl:w-72">{entry.referrer}</span>
                  <span className="truncate max-sm:text-xs">{entry.browser}</span>
                </div>
                <ClassBadge entry={entry} />
                <Button size="sm" look="ghost" onClick={() => setDialog({ entry, isOpen: true })}>
                  Why?
                </Button>
              </li>
            ))}
          </ul>
        )}
      </ListBody>
      <ArchiveNote what="Clicks" beforeMs={list.page?.archivedBeforeMs} />
      {dialog !== null && (
        <ExplanationDialog
          {...dialog}
          query={api.entries.why}
          metersHref="/app#meters"
          onClose={() => setDialog({ ...dialog, isOpen: false })}
        />
      )}
    </Panel>
  );
}
