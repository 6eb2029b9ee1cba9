"use client";

import type { ReactNode } from "react";
import { Workflow } from "lucide-react";
import Link from "next/link";
import { api } from "../../../convex/_generated/api";
import { EVENT_TYPES, eventTypeLabel } from "../../../lib/rules/inbox/event-labels.ts";
import { ButtonLink, linkClass } from "../../components/ui/button.tsx";
import { EVENT_STATUSES, EventState } from "../../components/billing/event-labels.tsx";
import { filterBy, FilteredList } from "../../components/lists/filtered-list.tsx";
import { optionsOf } from "../../components/lists/list-controls.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState } from "../../components/ui/states.tsx";
import { type Column, Table } from "../../components/ui/table.tsx";
import { LocalTimestamp } from "../../components/ui/time.tsx";
import { useFilter, useTextFilter } from "../../components/ui/use-filter.ts";
import { useList } from "../../components/lists/use-list.ts";
import { describeEventOutcome, type EventView } from "../../components/billing/event-outcome.ts";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";

const COLUMNS: readonly Column<EventView>[] = [
  {
    name: "Event",
    cell: ({ id, type }) => (
      <Link href={`/app/events/${id}`} prefetch={false} className={linkClass}>
        {eventTypeLabel(type)}
      </Link>
    ),
  },
  { name: "Status", cell: ({ status }) => <EventState status={status} /> },
  {
    name: "Result",
    isWide: true,
    cell: (event) => <Result event={event} />,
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
  { name: "Received", cell: ({ receivedAtMs }) => <LocalTimestamp ms={receivedAtMs} /> },
  {
    name: "Deliveries",
    isNumber: true,
    cell: ({ seenCount }) => (
      <span title={seenCount > 1 ? `Duplicates: ${seenCount - 1}` : undefined}>{seenCount}</span>
    ),
  },
  {
    name: "Details",
    isActions: true,
    cell: ({ id, type }) => (
      <ButtonLink size="sm" href={`/app/events/${id}`}>
        Details<span className="sr-only"> of {eventTypeLabel(type)}</span>
      </ButtonLink>
    ),
  },
];

const TYPES = Object.fromEntries(EVENT_TYPES);

/** A live list of the billing provider's events for this customer, newest first. */
export function EventsScreen() {
  const [status, setStatus] = useFilter("status", EVENT_STATUSES, "");
  const [type, setType] = useFilter("type", TYPES, "");
  const [text, setText] = useTextFilter();
  const list = useList(api.dashboard.events.recent, {
    ...(status === "" ? {} : { status }),
    ...(type === "" ? {} : { type }),
    ...(text === "" ? {} : { text }),
  });
  return (
    <>
      <ScreenHeader title="Billing events" docs="for-your-customers#the-statement">
        Plan, payment and agreement updates from the billing provider, kept for 90 days.
      </ScreenHeader>
      <Panel id="events" title="Your billing events">
        <FilteredList
          search={{
            label: "Search events",
            placeholder: "Event ID or type…",
            value: text,
            onSearch: setText,
          }}
          filters={[
            filterBy("Type", [["", "Any type"], ...EVENT_TYPES], type, setType),
            filterBy("Status", [["", "Any status"], ...optionsOf(EVENT_STATUSES)], status, setStatus),
          ]}
          list={list}
          rows={list.page?.events}
          what="events"
          loadingRows={5}
          emptyState={
            <EmptyState
              icon={Workflow}
              title="No billing events yet"
              action={<ButtonLink href="/app/plan">View plans</ButtonLink>}
            >
              Events appear when you sign up, change plans or make a payment.
            </EmptyState>
          }
        >
          {(events) => (
            <Table label="Billing events" columns={COLUMNS} rows={events} keyOf={({ id }) => id} />
          )}
        </FilteredList>
      </Panel>
    </>
  );
}

function Result({ event }: { event: EventView }): ReactNode {
  return <span className="break-words">{describeEventOutcome(event, useKindePlanName())}</span>;
}
