"use client";

import { useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { CircleOff } from "lucide-react";
import { api } from "../../../../convex/_generated/api";
import { eventTypeLabel } from "../../../../lib/rules/inbox/event-labels.ts";
import { BackLink } from "../../../components/ui/back-link.tsx";
import { Badge } from "../../../components/ui/badge.tsx";
import { ButtonLink } from "../../../components/ui/button.tsx";
import { CopyButton } from "../../../components/ui/copy-button.tsx";
import {
  DELIVERY_ANOMALY_LABELS,
  EVENT_STATUSES,
  EventState,
  formatDeliveryCount,
} from "../../../components/billing/event-labels.tsx";
import { DescriptionRow } from "../../../components/ui/fact.tsx";
import { formatCount } from "../../../components/ui/format.ts";
import { Panel, ScreenHeader } from "../../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../../components/ui/states.tsx";
import { type Column, Table } from "../../../components/ui/table.tsx";
import { LocalTimestamp } from "../../../components/ui/time.tsx";
import { describeEventOutcome, type EventView } from "../../../components/billing/event-outcome.ts";
import { ReplayEvent } from "./replay.tsx";
import { useKindePlanName } from "../../../components/billing/kinde-plans.tsx";

type Detail = NonNullable<FunctionReturnType<typeof api.dashboard.events.get>>;
type Receipt = Detail["receipts"][number];

const RECEIPT_COLUMNS: readonly Column<Receipt & { readonly place: number }>[] = [
  { name: "Received", cell: ({ atMs }) => <LocalTimestamp ms={atMs} /> },
  {
    name: "Type",
    cell: ({ isCopy, flags }) => (
      <span className="flex flex-wrap gap-1.5">
        <Badge tone={isCopy ? "neutral" : "good"}>{isCopy ? "duplicate" : "original"}</Badge>
        {flags.map((flag) => (
          <Badge key={flag} tone="warn">
            {DELIVERY_ANOMALY_LABELS[flag]}
          </Badge>
        ))}
      </span>
    ),
  },
  {
    name: "Delivery ID",
    cell: ({ webhookId }) =>
      webhookId === null ? (
        <span className="text-muted">Not provided</span>
      ) : (
        <span className="font-mono text-xs break-all">{webhookId}</span>
      ),
  },
  { name: "Signing key", cell: ({ kid }) => <span className="font-mono text-xs break-all">{kid}</span> },
];

/** One billing event, with its outcome, its webhook deliveries, its signed payload and a replay button. */
export function EventScreen({ eventId }: { eventId: string }) {
  const planName = useKindePlanName();
  const detail = useQuery(api.dashboard.events.get, { id: eventId });
  if (detail === undefined) return <Loading what="the event" rows={6} />;
  if (detail === null) {
    return (
      <EmptyState
        icon={CircleOff}
        title="Event not found"
        action={<ButtonLink href="/app/events">All billing events</ButtonLink>}
      >
        Check the URL. The event may belong to another account.
      </EmptyState>
    );
  }
  const { event, receipts, payload, isPayloadCut } = detail;
  return (
    <>
      <div className="flex flex-col gap-3">
        <BackLink href="/app/events">All billing events</BackLink>
        <ScreenHeader title={eventTypeLabel(event.type)}>
          {describeEventOutcome(event, planName)}
        </ScreenHeader>
      </div>
      <ReplayEvent event={event} />
      <div className="grid items-start gap-6 xl:grid-cols-[22rem_minmax(0,1fr)]">
        <About event={event} />
        <Panel
          id="body"
          title="Payload"
          about="The signed content from the provider, formatted for display."
          aside={<CopyButton text={payload} label="Copy" />}
        >
          <pre
            // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- so that the keyboard can scroll it
            tabIndex={0}
            role="region"
            aria-label="JSON"
            className="max-h-112 overflow-auto rounded-md bg-sunken p-3 font-mono text-xs leading-relaxed"
          >
            {payload}
          </pre>
          {isPayloadCut && (
            <p className="text-xs text-muted">Truncated. Export your data for the full payload.</p>
          )}
        </Panel>
      </div>
      <Panel
        id="receipts"
        title={formatDeliveryCount(event.seenCount)}
        about={`Newest first${receipts.length < event.seenCount ? `; the last ${receipts.length} are shown` : ""}. Duplicates are recorded but have no effect.`}
      >
        <Table
          label="Deliveries"
          columns={RECEIPT_COLUMNS}
          rows={receipts.map((receipt, index) => ({ ...receipt, place: receipts.length - index }))}
          keyOf={({ place }) => String(place)}
        />
      </Panel>
    </>
  );
}

function About({ event }: { event: EventView }) {
  const { status, type, eventId, occurredAtMs, receivedAtMs, seenCount, attempts, nextAttemptAtMs } = event;
  return (
    <Panel
      id="about"
      title="Event"
      about={EVENT_STATUSES[status].about}
      aside={<EventState status={status} />}
    >
      <dl className="flex flex-col gap-2 text-sm">
        <DescriptionRow name="Type">
          <span className="font-mono text-xs">{type ?? "None"}</span>
        </DescriptionRow>
        <DescriptionRow name="Occurred">
          {occurredAtMs === null ? "Not provided" : <LocalTimestamp ms={occurredAtMs} />}
        </DescriptionRow>
        <DescriptionRow name="Received">
          <LocalTimestamp ms={receivedAtMs} />
        </DescriptionRow>
        <DescriptionRow name="Deliveries">
          {seenCount === 1 ? "1" : `${seenCount} (${formatCount(seenCount - 1, "duplicate", "duplicates")})`}
        </DescriptionRow>
        <DescriptionRow name="Attempts">{attempts}</DescriptionRow>
        {status === "failed" && nextAttemptAtMs !== null && (
          <DescriptionRow name="Next attempt">
            <LocalTimestamp ms={nextAttemptAtMs} />
          </DescriptionRow>
        )}
        <DescriptionRow name="Event ID">
          <span className="font-mono text-xs">{eventId ?? "None"}</span>
        </DescriptionRow>
      </dl>
    </Panel>
  );
}
