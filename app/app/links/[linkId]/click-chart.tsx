"use client";

import type { FunctionReturnType } from "convex/server";
import { useCallback, useMemo, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import { Chart, type ChartData } from "../../../components/chart.tsx";
import { formatUnits } from "../../../components/format.ts";
import { FilterField } from "../../../components/list-controls.tsx";
import { Panel } from "../../../components/panel.tsx";
import { Loading } from "../../../components/states.tsx";
import { useKept } from "../../../components/use-kept.ts";
import { useNowAs } from "../../../components/use-now.ts";
import { useParts } from "../../../components/use-parts.ts";
import { CLICK_CLASSES } from "../click-classes.ts";
import { type Asked, askedSpans, barOf, barStarts, lastTurnMs, type Span, SPANS } from "./click-bars.ts";

interface Hour {
  readonly hourMs: number;
  readonly clicks: Readonly<Record<string, number>>;
}

/** Clicks of a link by class over time, in hours or days of the reader's zone. */
export function ClickChart({ linkId }: { linkId: string }) {
  const [span, setSpan] = useState<Span>(SPANS[0]);
  // Not with every tick, or the question would be a new one each second.
  const turnMs = useNowAs(lastTurnMs);
  const startsMs = useMemo(() => (turnMs === null ? [] : barStarts(span, turnMs)), [span, turnMs]);
  const asked = turnMs === null ? null : askedSpans(startsMs, turnMs);
  const over = useHours(linkId, asked?.over);
  const running = useHours(linkId, asked?.running);
  // Kept together with the name of its span: hours of one are not shown as those of another.
  const shown = useKept(
    useMemo(() => {
      if (over === undefined || running === undefined) return undefined;
      const data = chartOf([...over, ...running], startsMs, span);
      const clicks = data.series.flatMap(({ values }) => values);
      const total = clicks.reduce<number>((sum, count) => sum + (count ?? 0), 0);
      const throttled = [...over, ...running].reduce((sum, hour) => sum + (hour.clicks["throttled"] ?? 0), 0);
      const note =
        throttled === 0
          ? ""
          : ` ${formatUnits(throttled)} exceeded the limit for a single visitor and were not billed.`;
      return { data, about: `${formatUnits(total)} in the last ${span.name}, by class.${note}` };
    }, [over, running, startsMs, span]),
  );
  return (
    <Panel
      id="over-time"
      title="Clicks over time"
      about={shown?.about}
      aside={
        <FilterField
          label="Time range"
          className="w-32"
          options={SPANS.map(({ name }) => [name, name] as const)}
          value={span.name}
          onChange={(chosen) => setSpan(SPANS.find(({ name }) => name === chosen) ?? SPANS[0])}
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

/** The hours of a span that have clicks, live; undefined until all of them are read. */
function useHours(linkId: string, { fromMs, untilMs }: Partial<Asked> = {}): readonly Hour[] | undefined {
  const questionFrom = useCallback(
    (startMs: number) => ({
      query: api.links.stats,
      args: { linkId, fromMs: startMs, untilMs: untilMs ?? startMs, byQuarter: true },
    }),
    [linkId, untilMs],
  );
  const parts = useParts(fromMs ?? null, questionFrom, readOf)?.answers;
  return useMemo(() => parts?.flatMap(({ hours }) => hours), [parts]);
}

type Stats = FunctionReturnType<typeof api.links.stats>;
/** A link that went away keeps the chart it had. */
const readOf = (stats: Stats) => (stats.kind === "read" ? stats : undefined);

function chartOf(hours: readonly Hour[], startsMs: readonly number[], { of }: Span): ChartData {
  const label = new Intl.DateTimeFormat(
    undefined,
    of === "day" ? { day: "numeric", month: "short" } : { hour: "2-digit", minute: "2-digit" },
  );
  const bars = startsMs.map(() => new Map<string, number>());
  for (const { hourMs, clicks } of hours) {
    const bar = bars[barOf(startsMs, hourMs)];
    if (bar === undefined) continue;
    for (const [name, count] of Object.entries(clicks)) bar.set(name, (bar.get(name) ?? 0) + count);
  }
  return {
    axis: "Time",
    labels: startsMs.map((ms) => label.format(ms)),
    isStacked: true,
    series: Object.entries(CLICK_CLASSES)
      .map(([key, { name, color }]) => ({ name, color, values: bars.map((bar) => bar.get(key) ?? 0) }))
      // A class that never came has no place in the legend, but that of the counted says what the chart is about.
      .filter(({ values }, index) => index === 0 || values.some((count) => count > 0)),
  };
}
