import type { FunctionReturnType } from "convex/server";
import type { api } from "../../../convex/_generated/api";
import { Badge, type Tone } from "../ui/badge.tsx";

/** Labels for billing events, shared by the customer's and the operator's screens. They use the terms of /docs/concepts. */

type Listed = FunctionReturnType<typeof api.dashboard.inbox.list>["events"][number];
export type EventStatus = Listed["status"];
type Receipt = NonNullable<FunctionReturnType<typeof api.inboxEvents.get>>["receipts"][number];

export const EVENT_STATUSES: Readonly<
  Record<EventStatus, { readonly name: string; readonly tone: Tone; readonly about: string }>
> = {
  received: { name: "Pending", tone: "accent", about: "Stored and queued for processing." },
  processing: { name: "Processing", tone: "accent", about: "A worker is applying the event." },
  applied: { name: "Applied", tone: "good", about: "All changes were committed." },
  ignored: { name: "Ignored", tone: "neutral", about: "The event changed nothing." },
  failed: { name: "Retrying", tone: "warn", about: "The last attempt failed. A retry is scheduled." },
  dead: {
    name: "Failed",
    tone: "bad",
    about: "Processing failed permanently. An operator can replay or dismiss the event.",
  },
  quarantined: {
    name: "Quarantined",
    tone: "warn",
    about: "Received too far from its timestamp. Only an operator can replay or dismiss it.",
  },
};

export function EventState({ status }: { status: EventStatus }) {
  const { name, tone } = EVENT_STATUSES[status];
  return <Badge tone={tone}>{name}</Badge>;
}

/** Labels for the anomalies that a delivery can have. */
export const DELIVERY_ANOMALY_LABELS: Readonly<Record<Receipt["flags"][number], string>> = {
  webhook_id_reused: "delivery ID used by another event",
  other_body: "payload differs, original kept",
};

/** Formats the number of times that an event was delivered, including duplicates. */
export const formatDeliveryCount = (seenCount: number): string =>
  seenCount === 1 ? "1 delivery" : `${seenCount} deliveries`;
