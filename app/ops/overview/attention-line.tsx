"use client";

import { useQuery } from "convex/react";
import Link from "next/link";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { STATUS_GROUPS } from "../../../lib/rules/dashboard/limit-status.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { workerNeedsAttention, PERIODIC_WORKERS, workerState } from "../../../lib/shared/periodic-workers.ts";
import { Answer } from "../../components/ui/answer.tsx";
import { linkClass } from "../../components/ui/button.tsx";
import { formatCount } from "../../components/ui/format.ts";
import { useServerNow } from "../use-server-now.ts";

const AGE_MS_MAX = 5 * MINUTE_MS;
const ROLLUP_DOCS = "/docs/dashboard#read-the-overview";

type Item = readonly [text: string, href: string];

/** Everything that needs an operator, each with a link to where it is resolved. */
export function NeedsAttentionSummary(): ReactNode {
  const items = useItems();
  return (
    <Answer label="Needs attention" isBad={items && items.length > 0}>
      {items?.length ? <span className="font-medium">Needs attention</span> : "Nothing needs attention."}
      {items?.map(([text, href]) => (
        <Link key={text} href={href} prefetch={false} className={linkClass}>
          {text}
        </Link>
      ))}
    </Answer>
  );
}

function useItems(): Item[] | undefined {
  const counts = useQuery(api.dashboard.overview.business, {})?.counts;
  const asOfMs = useQuery(api.dashboard.overview.asOf, {});
  const meters = useQuery(api.dashboard.reconciliation.differences, {});
  const health = useQuery(api.health.forOperators, {});
  const waiting = useQuery(api.dashboard.overview.waiting, {});
  const uninvoiced = useQuery(api.dashboard.overview.uninvoiced, {});
  const drifted = useQuery(api.dashboard.drift.sightings, {});
  const nowMs = useServerNow(health?.nowMs);
  if (health === undefined || waiting === undefined || counts === undefined || nowMs === null)
    return undefined;
  if (uninvoiced === undefined || meters === undefined || drifted === undefined) return undefined;
  const troubled = meters.accounts.flatMap(({ id, meters }) =>
    meters.flatMap(({ isProblem }) => (isProblem ? id : [])),
  );
  const needingAttention = PERIODIC_WORKERS.filter((worker) => {
    const run = health.runs.find(({ name }) => name === worker.name);
    return workerNeedsAttention(workerState(worker, run, nowMs, health.workersSinceMs));
  });
  const open = (count: number, noun: string, href: string): Item[] =>
    count === 0
      ? []
      : [[`${formatCount(count, noun)}${count >= waiting.countedMax ? " or more" : ""}`, href]];
  const customers = (keys: readonly string[], state: string, href: string): Item[] => {
    const count = keys.reduce((sum, key) => sum + Number(counts[key] ?? 0), 0);
    return count === 0 ? [] : [[`${formatCount(count, "customer")} ${state}`, href]];
  };
  const isOld = typeof asOfMs === "number" && Math.abs(nowMs - asOfMs) > AGE_MS_MAX;
  return [
    ...open(needingAttention.length, "failing worker", "/ops/health#workers"),
    ...open(
      troubled.length,
      "meter problem",
      `/ops/reconciliation${new Set(troubled).size === 1 ? `/${troubled[0]}` : ""}`,
    ),
    ...open(drifted.length, "plan difference", "/ops/drift"),
    ...open(waiting.openReviews, "open review", "/ops/reviews"),
    ...open(waiting.deadEvents, "failed billing event", "/ops/inbox?status=dead"),
    ...open(waiting.quarantinedEvents, "quarantined event", "/ops/inbox?status=quarantined"),
    ...open(waiting.failingEndpointIds.length, "failing webhook endpoint", "/ops/webhooks"),
    ...open(waiting.alertsGivenUp, "failed alert", "/ops/settings"),
    ...open(uninvoiced, "uninvoiced paid plan", "/ops/accounts?only=uninvoiced"),
    ...customers(STATUS_GROUPS.overdue, "overdue", "/ops/accounts?only=overdue"),
    ...customers(STATUS_GROUPS.blocked, "blocked", "/ops/accounts?only=blocked"),
    ...customers(["failed"], "not updated", ROLLUP_DOCS),
    ...(isOld ? [["Figures are over five minutes old", ROLLUP_DOCS] as const] : []),
  ];
}
