"use client";

import { useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { useMe } from "../../components/session/use-me.ts";

/** The backend counts no further than one above this. */
const SHOWN_MAX = 99;

/** The number of unread reminders, for the menu. The menu is outside `AccountGate`, so this waits for the account itself. */
export function UnreadCount(): ReactNode {
  const { me } = useMe();
  const unread =
    useQuery(api.dashboard.reminders.arrivals, me?.deletedAtMs === null ? {} : "skip")?.unread ?? 0;
  if (unread === 0) return null;
  return (
    <span className="rounded-full bg-warn-soft px-1.5 text-xs font-medium text-warn tabular-nums max-lg:absolute max-lg:-top-1 max-lg:right-0 lg:ml-auto">
      {unread > SHOWN_MAX ? `${SHOWN_MAX}+` : unread}
      <span className="sr-only"> unread</span>
    </span>
  );
}
