"use client";

import type { FunctionReturnType } from "convex/server";
import { type ReactNode, useCallback, useMemo, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import type { Display } from "../../../lib/shared/unit-text.ts";
import { Chart, type ChartData } from "../ui/chart.tsx";
import { FilterField } from "../lists/list-controls.tsx";
import { Panel } from "../ui/panel.tsx";
import type { RangeParts } from "../queries/range-parts.ts";
import { useLastDefined } from "../ui/use-last-defined.ts";
import { useDerivedFromNow } from "../ui/use-now.ts";
import { useRangeParts } from "../queries/use-range-parts.ts";
import { type CycleDays, cycleDays } from "./cycle-days.ts";

interface Cycle {
  readonly name: string;
  readonly startMs: number;
  readonly endMs: number;
}

interface UsageByDay {
  readonly days: CycleDays;
  /** Units by day index. Days without usage are omitted. */
  readonly unitsOf: ReadonlyMap<number, number>;
  /** The index of the current day. */
  readonly today: number;
  readonly isCut: boolean;
}

/**
 * Subscribes to a cycle's usage per day. Past days and the current day are separate queries, so new usage rereads only
 * the current day. While loading, the hook returns undefined. It returns null instead if the usage is too large for one
 * query and is still loading in parts. An operator passes `accountId` to read a customer's usage.
 */
export function useUsageByDay(
  cycle: Cycle | null,
  feature: string,
  accountId?: string,
): UsageByDay | null | undefined {
  const { name, startMs, endMs } = cycle ?? { name: "", startMs: null, endMs: 0 };
  const days = useMemo(() => (startMs === null ? null : cycleDays({ startMs, endMs })), [startMs, endMs]);
  const today = useDerivedFromNow((nowMs) =>
    days === null ? null : Math.max(0, Math.floor((nowMs - days.startMs) / DAY_MS)),
  );
  const firstMs = days?.startMs ?? 0;
  const todayMs = today === null ? null : firstMs + today * DAY_MS;
  const past = useSpan(
    accountId,
    feature,
    name,
    firstMs,
    todayMs === null || today === 0 ? null : firstMs,
    todayMs,
  );
  const current = useSpan(accountId, feature, name, firstMs, todayMs, null);
  const spans = useMemo(() => (today === 0 ? [current] : [past, current]), [today, past, current]);
  const sums = useMemo(() => {
    if (days === null || today === null || spans.some((span) => span?.results === undefined))
      return undefined;
    return sumsOf(days, today, spans);
  }, [days, today, spans]);
  const isMore = spans.some((span) => span !== undefined && span.startsMs.length > 1);
  return useLastDefined(sums) ?? (isMore ? null : undefined);
}

/** Subscribes to the daily usage of the cycle `name` between `fromMs` and `untilMs`. Days are numbered from `firstMs`. */
function useSpan(
  accountId: string | undefined,
  feature: string,
  name: string,
  firstMs: number,
  fromMs: number | null,
  untilMs: number | null,
) {
  const queryFrom = useCallback(
    (partMs: number) => {
      const args = { feature, cycle: { name, startMs: firstMs }, fromMs: partMs, untilMs };
      return accountId === undefined
        ? { query: api.dashboard.usage.byDay, args }
        : { query: api.dashboard.usage.byDayOfAccount, args: { ...args, accountId } };
    },
    [accountId, feature, name, firstMs, untilMs],
  );
  return useRangeParts<DaysQuery, Part>(fromMs, queryFrom, identity);
}

type DaysQuery = typeof api.dashboard.usage.byDay | typeof api.dashboard.usage.byDayOfAccount;
type Part = FunctionReturnType<DaysQuery>;
const identity = (part: Part): Part => part;

function sumsOf(
  days: CycleDays,
  today: number,
  spans: readonly (RangeParts<Part> | undefined)[],
): UsageByDay {
  const unitsOf = new Map<number, number>();
  for (const { day, units } of spans.flatMap((span) => span?.results ?? []).flatMap((part) => part.days)) {
    unitsOf.set(day, (unitsOf.get(day) ?? 0) + units);
  }
  // Move `today` up to the last day with usage, so that a slow browser clock does not hide recorded usage.
  return {
    days,
    unitsOf,
    today: Math.max(today, ...unitsOf.keys()),
    isCut: spans.some((span) => span?.isCut === true),
  };
}

type View = "daily" | "cumulative";

/**
 * Charts either daily usage, or cumulative usage against the limit. They are separate views, because the limit would
 * dwarf the daily bars on a shared axis. Renders nothing if there is no usage.
 */
export function UsageChart({
  byDay,
  limitUnits,
  limitName,
  display,
  filter,
}: {
  byDay: UsageByDay;
  limitUnits: number | null;
  limitName: string;
  display?: Display;
  /** A further field beside the choice of view. */
  filter?: ReactNode;
}) {
  const [view, setView] = useState<View>("daily");
  const data = useMemo(
    () => ({ ...chartOf(byDay, view, limitUnits, limitName), display }),
    [byDay, view, limitUnits, limitName, display],
  );
  if (byDay.unitsOf.size === 0 && !filter) return null;
  const { shifted } = byDay.days;
  return (
    <Panel
      id="over-the-cycle"
      title="Usage over time"
      about={view === "daily" ? "The usage of each day of this cycle." : "The total so far in this cycle."}
      aside={
        <div className="flex gap-2">
          {filter}
          <FilterField
            label="Chart"
            className="w-36"
            options={[
              ["daily", "Daily"],
              ["cumulative", "Cumulative"],
            ]}
            value={view}
            onChange={setView}
          />
        </div>
      }
    >
      <Chart label="Usage over the cycle" data={data} />
      {shifted !== null && (
        <p className="text-xs text-muted">
          Because of a clock change, days start at {shifted.time} from {shifted.label}.
        </p>
      )}
      {byDay.isCut && (
        <p className="text-xs text-muted">The chart omits some jobs. See Entries for the full list.</p>
      )}
    </Panel>
  );
}

function chartOf(
  { days, unitsOf, today }: UsageByDay,
  view: View,
  limitUnits: number | null,
  limitName: string,
): ChartData {
  let sum = 0;
  const all = days.labels.map((_, day) => {
    const units = unitsOf.get(day) ?? 0;
    sum += units;
    // Future days have no values.
    return { units: day > today ? null : units, sum: day > today ? null : sum };
  });
  const axis = { axis: "Day", labels: days.labels };
  if (view === "daily")
    return { ...axis, series: [{ name: "Daily", values: all.map(({ units }) => units), color: 1 }] };
  return {
    ...axis,
    series: [{ name: "Cumulative", values: all.map((day) => day.sum), color: 1 }],
    ...(limitUnits === null ? {} : { mark: { name: limitName, value: limitUnits } }),
  };
}
