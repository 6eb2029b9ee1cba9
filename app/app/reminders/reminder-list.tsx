"use client";

import { useMutation, useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { Bell } from "lucide-react";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { periodAt } from "../../../lib/inbox/allowance.ts";
import { must } from "../../../lib/shared/assert.ts";
import { Badge } from "../../components/badge.tsx";
import { Button } from "../../components/button.tsx";
import { ConfirmDialog } from "../../components/dialog.tsx";
import { formatInstant } from "../../components/format.ts";
import { filterBy, FilteredList } from "../../components/filtered-list.tsx";
import { optionsOf } from "../../components/list-controls.tsx";
import { Panel } from "../../components/panel.tsx";
import { Empty } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Countdown, Instant } from "../../components/time.tsx";
import { toast } from "../../components/toast.tsx";
import { useFilter, useTextFilter } from "../../components/use-filter.ts";
import { useList } from "../../components/use-list.ts";

type ReminderView = FunctionReturnType<typeof api.screensReminders.recent>["reminders"][number];

const FILTERS = { waiting: "To come", unread: "Unread", delivered: "Delivered", cancelled: "Cancelled" };

const columnsOf = (
  onRead: (reminder: ReminderView) => void,
  onCancel: (reminder: ReminderView) => void,
): readonly Column<ReminderView>[] => [
  {
    name: "Message",
    cell: ({ text, status, readAtMs }) => (
      <span
        className={`block max-w-md break-words whitespace-pre-line ${status === "delivered" && readAtMs === null ? "font-medium" : ""} ${status === "cancelled" ? "text-muted" : ""}`}
      >
        {text}
      </span>
    ),
  },
  { name: "State", cell: (reminder) => <State reminder={reminder} /> },
  { name: "Time", cell: (reminder) => <Instant ms={reminder.deliveredAtMs ?? reminder.dueAtMs} /> },
  {
    name: "Actions",
    isActions: true,
    cell: (reminder) => (
      <>
        {reminder.status === "waiting" && (
          <Button size="sm" look="danger" onClick={() => onCancel(reminder)}>
            Cancel<span className="sr-only"> {reminder.text}</span>
          </Button>
        )}
        {reminder.status === "delivered" && reminder.readAtMs === null && (
          <Button size="sm" onClick={() => onRead(reminder)}>
            Mark as read<span className="sr-only">: {reminder.text}</span>
          </Button>
        )}
      </>
    ),
  },
];

function State({ reminder: { status, readAtMs, dueAtMs } }: { reminder: ReminderView }) {
  if (status === "waiting") {
    return (
      <Badge tone="accent">
        in <Countdown untilMs={dueAtMs} over="a moment" />
      </Badge>
    );
  }
  if (status === "cancelled") return <Badge>cancelled</Badge>;
  return readAtMs === null ? <Badge tone="warn">unread</Badge> : <Badge tone="good">read</Badge>;
}

/** Reminders of the account, live: what comes next first, otherwise the latest. */
export function ReminderList() {
  const [filter, setFilter] = useFilter("state", FILTERS, "");
  const [text, setText] = useTextFilter();
  const list = useList(api.screensReminders.recent, {
    ...(filter === "" || filter === "unread" ? {} : { status: filter }),
    ...(text === "" ? {} : { text }),
    isUnread: filter === "unread",
  });
  const arrivals = useQuery(api.screensReminders.arrivals, {});
  const markRead = useMutation(api.reminders.markRead);
  const [asked, setAsked] = useState<ReminderView | null>(null);
  // Kept while the dialog fades out, so that its words do not change on the way.
  const [isAsking, setIsAsking] = useState(false);
  const columns = columnsOf(
    (reminder) => void onRead(reminder),
    (reminder) => {
      setAsked(reminder);
      setIsAsking(true);
    },
  );

  async function onRead({ id }: ReminderView) {
    try {
      const { kind } = await markRead({ reminderId: id });
      if (kind === "not_delivered") toast.failed("Not marked", "The reminder has not come yet.");
      else if (kind === "not_found") toast.failed("Not marked", "The reminder is not there any more.");
    } catch {
      toast.failed("Not marked", "No answer came. Try again.");
    }
  }

  return (
    <Panel
      id="reminders"
      title="Your reminders"
      aside={
        <div role="status" className="empty:hidden">
          {arrivals !== undefined && arrivals.unread > 0 && (
            <Badge tone="warn">{arrivals.unread} unread</Badge>
          )}
        </div>
      }
    >
      <FilteredList
        search={{
          label: "Search reminders",
          placeholder: "Part of the message…",
          value: text,
          onSearch: setText,
        }}
        filters={[filterBy("State", [["", "Any state"], ...optionsOf(FILTERS)], filter, setFilter)]}
        list={list}
        rows={list.page?.reminders}
        what="reminders"
        loadingRows={4}
        pageNames={filter === "waiting" ? ["Sooner", "Later"] : ["Later", "Earlier"]}
        noneYet={
          <Empty icon={Bell} title="No reminder yet">
            Write one above. It arrives here, and as a message on whichever screen you are.
          </Empty>
        }
      >
        {(reminders) => <Table label="Reminders" columns={columns} rows={reminders} keyOf={({ id }) => id} />}
      </FilteredList>
      <CancelDialog reminder={asked} isOpen={isAsking} onClose={() => setIsAsking(false)} />
    </Panel>
  );
}

/** By the server's clock: around the end of a month that of the reader may tell another one. */
function creditWords({ period, cancelledAtMs }: Pick<ReminderView, "period" | "cancelledAtMs">): string {
  return period === periodAt(must(cancelledAtMs, "a cancelled reminder says when it was"))
    ? "Its credit is back."
    : "Its credit went back to the month it was written in, which is over.";
}

function CancelDialog(props: { reminder: ReminderView | null; isOpen: boolean; onClose: () => void }) {
  const cancel = useMutation(api.reminders.cancel);
  const { reminder } = props;

  async function onConfirm() {
    if (reminder === null) return;
    const answer = await cancel({ reminderId: reminder.id });
    switch (answer.kind) {
      case "cancelled":
        toast.done("The reminder is cancelled", creditWords(answer.reminder));
        return;
      case "too_late":
        toast.failed(
          "Too late to cancel",
          `It was due ${formatInstant(answer.reminder.dueAtMs)}, so its credit is spent. You find it among the delivered ones.`,
        );
        return;
      case "not_found":
        toast.failed("Not cancelled", "The reminder is not there any more.");
    }
  }

  return (
    <ConfirmDialog
      isOpen={props.isOpen}
      onClose={props.onClose}
      title="Cancel the reminder?"
      confirm="Cancel the reminder"
      act={onConfirm}
    >
      <p className="line-clamp-4 break-words text-ink">“{reminder?.text}”</p>
      <p>
        It is due {reminder === null ? "" : <Instant ms={reminder.dueAtMs} />}. Cancelled before that, it
        gives its credit back to the month it was written in.
      </p>
    </ConfirmDialog>
  );
}
