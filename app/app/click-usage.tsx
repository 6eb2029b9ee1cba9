"use client";

import type { ReactNode } from "react";
import { FEATURE_CLICKS } from "../../lib/rules/billing/features.ts";
import { cycleDates } from "../components/billing/cycle-text.ts";
import { formatUnits } from "../components/ui/format.ts";
import { Figure, Figures, Panel } from "../components/ui/panel.tsx";
import { Loading } from "../components/ui/states.tsx";
import { useClickUsage } from "../components/links/click-limit-notice.tsx";
import { MetersPanel } from "./meters-panel.tsx";
import { UsageChart, useUsageByDay } from "../components/usage/usage-chart.tsx";

/** The cycle's clicks on all links. Clicks do not pass the gate, so they have no holds. */
export function ClickUsage(): ReactNode {
  const usage = useClickUsage();
  const byDay = useUsageByDay(usage?.cycle ?? null, FEATURE_CLICKS);
  if (usage === undefined || byDay === undefined) return <Loading what="your clicks" rows={8} />;
  return (
    <>
      <Panel id="usage" title="This cycle" about={`${cycleDates(usage.cycle)} (UTC).`}>
        <Figures>
          <Figure name="Billed clicks" note="on all short links, after refunds">
            {formatUnits(usage.usedUnits)}
          </Figure>
        </Figures>
      </Panel>
      {byDay !== null && (
        <UsageChart byDay={byDay} limitUnits={usage.limit?.limitUnits ?? null} limitName="Limit" />
      )}
      <MetersPanel />
    </>
  );
}
