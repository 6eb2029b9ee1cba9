"use client";

import type { FunctionReturnType } from "convex/server";
import { Inbox } from "lucide-react";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { eventTypeLabel } from "../../../lib/rules/inbox/event-labels.ts";
import { Button } from "../../components/ui/button.tsx";
import { EVENT_STATUSES, EventState } from "../../components/billing/event-labels.tsx";
import { filterBy, FilteredList } from "../../components/lists/filtered-list.tsx";
import { optionsOf } from "../../components/lists/list-controls.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { TimeAgo, LocalTimestamp } from "../../components/ui/time.tsx";
import { useFilter, useTextFilter } from "../../components/ui/use-filter.ts";
import { useList } from "../../components/lists/use-list.ts";
import { OwnerLink } from "../owner-link.tsx";
import { EventDialog } from "./event-dialog.tsx";

type EventView = FunctionReturnType<typeof api.dashboard.inbox.list>["events"][number];

const columnsOf = (onOpen: (event: EventView) => void): readonly Column<EventView>[] => [
  {
    name: "Event",
    cell: ({ type, result, error }) => (
      <span className="block md:max-w-52">
        <span className="font-medium">{eventTypeLabel(type)}</span>
        {(error ?? result) !== null && (
          <span className="block text-xs text-muted md:truncate" title={error ?? result ?? ""}>
            {error ?? result}
          </span>
        )}
      </span>
    ),
  },
  { name: "Customer", cell: ({ account }) => <OwnerLink account={account} /> },
  {
    name: "Status",
    cell: ({ status }) => <EventState status={status} />,
  },
  {
    name: "Occurred",
    cell: ({ occurredAtMs }) =>
      occurredAtMs === null ? (
        <span className="text-muted">Not provided</span>
      ) : (
        <LocalTimestamp ms={occurredAtMs} />
      ),
  },
  { name: "Received", cell: ({ receivedAtMs }) => <TimeAgo ms={receivedAtMs} /> },
  {
    name: "Deliveries",
    isNumber: true,
    cell: ({ seenCount }) => seenCount,
  },
  {
    name: "Actions",
    isActions: true,
    cell: (event) => (
      <Button size="sm" onClick={() => onOpen(event)}>
        Open<span className="sr-only"> {eventTypeLabel(event.type)}</span>
      </Button>
    ),
  },
];

/** Lists all received billing events and their outcomes, newest first. */
export function InboxScreen() {
  const [status, setStatus] = useFilter("status", EVENT_STATUSES, "");
  const [text, setText] = useTextFilter();
  const list = useList(api.dashboard.inbox.list, {
    ...(status === "" ? {} : { status }),
    ...(text === "" ? {} : { text }),
  });
  const [openId, setOpenId] = useState<string | null>(null);
  const [isOpen, setIsOpen] = useState(false);
  const columns = columnsOf(({ id }) => {
    setOpenId(id);
    setIsOpen(true);
  });
  return (
    <>
      <ScreenHeader title="Inbox" docs="operations#replay-a-billing-event">
        Billing events from Kinde and Stripe, applied once and kept for 90 days.
      </ScreenHeader>
      <Panel
        id="events"
        title={status === "" ? "Events" : `Events: ${EVENT_STATUSES[status].name}`}
        {...(status === "" ? {} : { about: EVENT_STATUSES[status].about })}
        aside={
          <Button
            size="sm"
            aria-pressed={status === "dead"}
            onClick={() => setStatus(status === "dead" ? "" : "dead")}
          >
            {status === "dead" ? "All events" : "Failed events only"}
          </Button>
        }
      >
        <FilteredList
          search={{
            label: "Search events",
            placeholder: "Type, event ID, customer or error…",
            value: text,
            onSearch: setText,
          }}
          filters={[
            filterBy("Status", [["", "Any status"], ...optionsOf(EVENT_STATUSES)], status, setStatus),
          ]}
          list={list}
          rows={list.page?.events}
          what="events"
          loadingRows={6}
          emptyState={
            <EmptyState icon={Inbox} title="No events yet">
              Events appear when a customer signs up or changes plans.
            </EmptyState>
          }
        >
          {(events) => <Table label="Events" columns={columns} rows={events} keyOf={({ id }) => id} />}
        </FilteredList>
      </Panel>
      {openId !== null && <EventDialog id={openId} isOpen={isOpen} onClose={() => setIsOpen(false)} />}
    </>
  );
}
