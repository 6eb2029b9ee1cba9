"use client";

import { useMutation } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { RotateCcw } from "lucide-react";
import { useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { Button } from "../../../components/ui/button.tsx";
import { ConfirmDialog } from "../../../components/forms/dialog.tsx";
import { Notice } from "../../../components/ui/notice.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { ReplayHistory } from "./replays.tsx";
import {
  describeReplay,
  type EventView,
  isEventFinished,
} from "../../../components/billing/event-outcome.ts";
import { useKindePlanName } from "../../../components/billing/kinde-plans.tsx";

type ReplayAttempt = FunctionReturnType<typeof api.inboxEvents.replay>;

/** Processes an event again, with the same checks as the first time, and shows what changed. */
export function ReplayEvent({ event }: { event: EventView }) {
  const replay = useMutation(api.inboxEvents.replay);
  const [isConfirmOpen, setIsConfirmOpen] = useState(false);
  const [attempt, setAttempt] = useState<ReplayAttempt | null>(null);
  const isQuarantined = event.status === "quarantined";

  async function onConfirm() {
    setAttempt(await replay({ id: event.id }));
  }

  return (
    <Panel
      id="replay"
      title="Replay"
      about="Process this event again. Its effects are never applied twice."
      aside={
        <Button disabled={isQuarantined} onClick={() => setIsConfirmOpen(true)}>
          <RotateCcw aria-hidden className="size-4" />
          Replay
        </Button>
      }
    >
      <div role="status" className="-mt-1 empty:hidden">
        {attempt !== null && <Result attempt={attempt} event={event} />}
      </div>
      {isQuarantined && (
        <Notice
          tone="warn"
          title="Quarantined"
          next="No action is required. An operator can review and replay it."
        >
          The event arrived more than seven days from its timestamp, so it could be a late duplicate or a
          forgery.
        </Notice>
      )}
      <ReplayHistory eventId={event.id} isSettled={isEventFinished(event)} />
      <ConfirmDialog
        isOpen={isConfirmOpen}
        onClose={() => setIsConfirmOpen(false)}
        title="Replay this event?"
        confirm="Replay event"
        cancel="Cancel"
        look="primary"
        action={onConfirm}
      >
        <p>
          {event.status === "applied"
            ? "This event is already applied. Your plan and credits will not change."
            : "The event gets up to six new attempts. Newer events still take precedence."}
        </p>
      </ConfirmDialog>
    </Panel>
  );
}

function Result({ attempt, event }: { attempt: ReplayAttempt; event: EventView }) {
  const planName = useKindePlanName();
  switch (attempt.kind) {
    case "not_found":
      return <Notice tone="bad" title="Event not found" />;
    case "running":
      return (
        <Notice tone="info" title="The event is being processed" next="Its status updates automatically." />
      );
    case "forbidden":
      return <Notice tone="warn" title="The event is quarantined" next="Contact an operator to replay it." />;
    case "queued":
      return <Notice {...describeReplay(attempt.effect, event, planName)} />;
  }
}
