"use client";

import { useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { useCallback, useMemo, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { HOUR_MS } from "../../../../lib/shared/durations.ts";
import { Chart, type ChartData } from "../../../components/ui/chart.tsx";
import { cycleDates } from "../../../components/billing/cycle-text.ts";
import { formatUnits } from "../../../components/ui/format.ts";
import { FilterField } from "../../../components/lists/list-controls.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { Loading } from "../../../components/ui/states.tsx";
import { useLastDefined } from "../../../components/ui/use-last-defined.ts";
import { useDerivedFromNow } from "../../../components/ui/use-now.ts";
import { useRangeParts } from "../../../components/queries/use-range-parts.ts";
import type { CycleChoice } from "../../statement/use-cycles.ts";
import { CLICK_CLASSES } from "../../../components/links/click-classes.ts";
import {
  type QueryRange,
  queryRanges,
  barIndexOf,
  cycleBarStartTimes,
  cycleQueryRanges,
  defaultTimeRange,
  barStartTimes,
  latestBarBoundaryMs,
  type ChartTimeRange,
  CHART_TIME_RANGES,
} from "./click-bars.ts";

const DAY_LABEL = { day: "numeric", month: "short" } as const;
const LABELS = { day: DAY_LABEL, hour: { hour: "2-digit", minute: "2-digit" } } as const;

interface Hour {
  readonly hourMs: number;
  readonly clicks: Readonly<Record<string, number>>;
}

/** Charts a link's clicks by class: the last hours or days in the browser's time zone, or a cycle's UTC days. */
export function ClickChart(props: { linkId: string; createdAtMs: number; choice: CycleChoice }) {
  const { linkId, createdAtMs, choice } = props;
  const [chosenSpan, setSpan] = useState<ChartTimeRange>();
  // This time changes only when a new bar may start. Using the current time instead would create a new query every
  // second.
  const advancedAtMs = useDerivedFromNow(latestBarBoundaryMs);
  const span = chosenSpan ?? defaultTimeRange((advancedAtMs ?? 0) - createdAtMs);
  // The list of clicks subscribes to the same query, so this adds no request.
  const listArgs = choice.isChosen ? { linkId, cycle: choice.cycle, cursor: null } : "skip";
  const cycle = useQuery(api.dashboard.entries.ofLink, listArgs)?.cycle;
  const isReady =
    advancedAtMs !== null && choice.cycle !== undefined && choice.isChosen === (cycle !== undefined);
  const startsMs = useMemo(
    () => (!isReady ? [] : cycle ? cycleBarStartTimes(cycle) : barStartTimes(span, advancedAtMs)),
    [isReady, cycle, span, advancedAtMs],
  );
  const ranges = !isReady
    ? null
    : cycle
      ? cycleQueryRanges(cycle, advancedAtMs)
      : queryRanges(startsMs, advancedAtMs);
  const over = useHours(linkId, ranges?.past);
  const running = useHours(linkId, ranges?.running);
  // Keep the data and its caption together, so that the old range's data never appears under the new range's name.
  const shown = useLastDefined(
    useMemo(() => {
      if (over === undefined || running === undefined) return undefined;
      // Clicks are counted by quarter of an hour, and a cycle can start or end within one.
      const hours = [...over, ...running].filter(
        ({ hourMs }) => !cycle || (hourMs + HOUR_MS / 4 > cycle.startMs && hourMs < cycle.endMs),
      );
      const data = chartOf(hours, startsMs, cycle ? { ...DAY_LABEL, timeZone: "UTC" } : LABELS[span.of]);
      const clicks = data.series.flatMap(({ values }) => values);
      const total = clicks.reduce<number>((sum, count) => sum + (count ?? 0), 0);
      const throttled = hours.reduce((sum, hour) => sum + (hour.clicks["throttled"] ?? 0), 0);
      const note =
        throttled === 0
          ? ""
          : ` ${formatUnits(throttled)} exceeded the limit for a single visitor and were not billed.`;
      const billed = hours.reduce((sum, hour) => sum + (hour.clicks["billable"] ?? 0), 0);
      const period = cycle ? `${cycleDates(cycle)} (UTC)` : `the last ${span.name}`;
      return {
        data,
        about: `${formatUnits(total)} in ${period}, of which ${formatUnits(billed)} billed.${note}`,
      };
    }, [over, running, startsMs, span, cycle]),
  );
  return (
    <Panel
      id="over-time"
      title="Clicks over time"
      about={shown?.about}
      aside={
        <FilterField
          label="Time range"
          className="w-40"
          options={[...CHART_TIME_RANGES.map(({ name }) => [name, name] as const), ...choice.field.options]}
          value={choice.isChosen ? choice.field.value : span.name}
          onChange={(chosen) => {
            const range = CHART_TIME_RANGES.find(({ name }) => name === chosen);
            setSpan(range);
            choice.field.onChange(range === undefined ? chosen : "");
          }}
        />
      }
    >
      {shown === undefined ? (
        <Loading what="the clicks" rows={6} />
      ) : (
        <Chart label="Clicks by class over time" data={shown.data} />
      )}
    </Panel>
  );
}

/** Subscribes to the hours with clicks in a time range. Returns undefined until all of them have loaded. */
function useHours(
  linkId: string,
  { fromMs, untilMs }: Partial<QueryRange> = {},
): readonly Hour[] | undefined {
  const queryFrom = useCallback(
    (startMs: number) => ({
      query: api.links.stats,
      args: { linkId, fromMs: startMs, untilMs: untilMs ?? startMs, byQuarter: true },
    }),
    [linkId, untilMs],
  );
  const parts = useRangeParts(fromMs ?? null, queryFrom, readOf)?.results;
  return useMemo(() => parts?.flatMap(({ hours }) => hours), [parts]);
}

type Stats = FunctionReturnType<typeof api.links.stats>;
/** Ignores the result for a deleted link, so that its last chart stays on screen. */
const readOf = (stats: Stats) => (stats.kind === "read" ? stats : undefined);

function chartOf(
  hours: readonly Hour[],
  startsMs: readonly number[],
  format: Intl.DateTimeFormatOptions,
): ChartData {
  const label = new Intl.DateTimeFormat(undefined, format);
  const bars = startsMs.map(() => new Map<string, number>());
  for (const { hourMs, clicks } of hours) {
    const bar = bars[barIndexOf(startsMs, hourMs)];
    if (bar === undefined) continue;
    for (const [name, count] of Object.entries(clicks)) bar.set(name, (bar.get(name) ?? 0) + count);
  }
  return {
    axis: "Time",
    labels: startsMs.map((ms) => label.format(ms)),
    isStacked: true,
    series: Object.entries(CLICK_CLASSES)
      .map(([key, { name, color }]) => ({ name, color, values: bars.map((bar) => bar.get(key) ?? 0) }))
      // Omit classes without clicks from the legend, but always keep the first class, billable clicks.
      .filter(({ values }, index) => index === 0 || values.some((count) => count > 0)),
  };
}
