"use client";

import { useMutation, useQuery } from "convex/react";
import { RotateCcw } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { eventTypeLabel } from "../../../lib/rules/inbox/event-labels.ts";
import type { ReplayEffect } from "../../../lib/rules/inbox/worker.ts";
import { describeReplay } from "../../components/billing/event-outcome.ts";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { Badge } from "../../components/ui/badge.tsx";
import { ConfirmDialog, Dialog } from "../../components/forms/dialog.tsx";
import {
  DELIVERY_ANOMALY_LABELS,
  EVENT_STATUSES,
  EventState,
  formatDeliveryCount,
} from "../../components/billing/event-labels.tsx";
import { Notice } from "../../components/ui/notice.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { TimeAgo, LocalTimestamp } from "../../components/ui/time.tsx";
import { toast } from "../../components/ui/toast.tsx";

const NOT_REPLAYED = {
  running: "The event is being processed.",
  forbidden: "The event is quarantined and cannot be replayed.",
  not_found: "Event not found.",
} as const;

/** One billing event, with its outcome, its webhook deliveries, its signed payload and a replay button. */
export function EventDialog({ id, isOpen, onClose }: { id: string; isOpen: boolean; onClose: () => void }) {
  // The query stays subscribed while the dialog is closed, so that its content does not change while it fades out.
  const found = useQuery(api.inboxEvents.get, { id });
  const replay = useMutation(api.inboxEvents.replayAny);
  const dismiss = useMutation(api.inboxEvents.dismiss);
  const [isConfirmOpen, setIsConfirmOpen] = useState(false);

  const [replayed, setReplayed] = useState<{ id: string; effect: ReplayEffect }>();
  const planName = useKindePlanName();

  async function onReplay() {
    const result = await replay({ id });
    if (result.kind === "queued") setReplayed({ id, effect: result.effect });
    else toast.failed("Replay failed", NOT_REPLAYED[result.kind]);
  }

  async function onDismiss(): Promise<void> {
    if (await dismiss({ id })) toast.done("Event dismissed", "You can still replay it.");
    else toast.failed("Event not dismissed", "It is no longer failed or quarantined.");
  }

  // Use a neutral title while loading, because `eventTypeLabel(null)` would say "Invalid event".
  const title = found == null ? "Billing event" : eventTypeLabel(found.event.type);
  return (
    <>
      <Dialog isForReading isWide isOpen={isOpen} onClose={onClose} title={title}>
        {found === undefined ? (
          <Loading what="the event" rows={4} />
        ) : found === null ? (
          <p className="text-sm">Event not found.</p>
        ) : (
          <div className="flex min-w-0 flex-col gap-5 text-sm">
            <div className="flex flex-wrap items-center justify-between gap-3">
              <p className="flex grow basis-48 flex-col items-start gap-1.5">
                <EventState status={found.event.status} />
                <span className="text-muted">{EVENT_STATUSES[found.event.status].about}</span>
              </p>
              {(found.event.status === "dead" || found.event.status === "quarantined") && (
                <ActionButton run={onDismiss} failure="Event not dismissed">
                  Dismiss
                </ActionButton>
              )}
              <ActionButton run={() => setIsConfirmOpen(true)}>
                <RotateCcw aria-hidden className="size-4" />
                Replay
              </ActionButton>
            </div>
            {replayed?.id === id && (
              <Notice
                isAnnounced
                {...describeReplay(replayed.effect, { ...found.event, planKey: null }, planName)}
              />
            )}
            <dl className="grid gap-x-4 gap-y-0.5 sm:gap-y-1.5 sm:grid-cols-[8rem_minmax(0,1fr)]">
              {found.event.error !== null && (
                <Fact name="Last error">
                  <span className="text-bad">{found.event.error}</span>
                </Fact>
              )}
              {found.event.result !== null && <Fact name="Result">{found.event.result}</Fact>}
              <Fact name="Attempts">
                {found.event.attempts}
                {found.event.nextAttemptAtMs !== null && (
                  <>
                    , next <LocalTimestamp ms={found.event.nextAttemptAtMs} />
                  </>
                )}
              </Fact>
              {found.event.occurredAtMs !== null && (
                <Fact name="Occurred">
                  <LocalTimestamp ms={found.event.occurredAtMs} />
                </Fact>
              )}
              <Fact name="Event ID">
                <span className="font-mono text-xs">{found.event.eventId ?? "None"}</span>
              </Fact>
            </dl>
            <section className="flex flex-col gap-2">
              <h3 className="font-semibold">
                {formatDeliveryCount(found.event.seenCount)}
                {found.receipts.length < found.event.seenCount &&
                  `, showing the latest ${found.receipts.length}`}
              </h3>
              <ul
                aria-label="Receipts"
                className="flex max-h-40 flex-col divide-y divide-line overflow-y-auto"
              >
                {found.receipts.map((receipt) => (
                  <li
                    key={`${receipt.atMs} ${receipt.webhookId ?? ""}`}
                    className="flex flex-wrap items-center gap-x-3 gap-y-1 py-1.5"
                  >
                    <TimeAgo ms={receipt.atMs} />
                    <Badge>{receipt.isCopy ? "duplicate" : "original"}</Badge>
                    <span className="min-w-0 font-mono text-xs break-all text-muted">
                      {receipt.provider === "stripe"
                        ? receipt.kid
                        : `${receipt.webhookId ?? "no delivery ID"}, key ${receipt.kid}`}
                    </span>
                    {receipt.flags.map((flag) => (
                      <span key={flag} className="text-warn">
                        {DELIVERY_ANOMALY_LABELS[flag]}
                      </span>
                    ))}
                  </li>
                ))}
              </ul>
            </section>
            <section className="flex min-w-0 flex-col gap-2">
              <h3 className="font-semibold">Payload</h3>
              <pre
                // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- so that the keyboard can scroll it
                tabIndex={0}
                className="max-h-72 overflow-auto rounded-lg bg-sunken p-3 font-mono text-xs"
              >
                {found.payload}
              </pre>
              {found.isPayloadCut && <p className="text-muted">The payload is truncated.</p>}
            </section>
          </div>
        )}
      </Dialog>
      <ConfirmDialog
        isOpen={isConfirmOpen}
        onClose={() => setIsConfirmOpen(false)}
        title="Replay this event?"
        confirm="Replay event"
        cancel="Cancel"
        look="primary"
        action={onReplay}
      >
        <p>
          The event is queued with its attempts reset. Applied or superseded events have no effect. The replay
          is recorded in the audit log.
        </p>
      </ConfirmDialog>
    </>
  );
}

function Fact({ name, children }: { name: string; children: ReactNode }) {
  return (
    <>
      <dt className="text-muted">{name}</dt>
      <dd className="mb-1.5 min-w-0 break-words sm:mb-0">{children}</dd>
    </>
  );
}
