"use client";

import { Gauge } from "lucide-react";
import { type ReactNode, useState } from "react";
import type { PortalUsage } from "../../../lib/server/api/portal-routes.ts";
import { cyclesBefore } from "../../app/entries/cycles-before.ts";
import { planName } from "../../app/plan/plans.ts";
import { UsageBar } from "../../app/usage-bar.tsx";
import { Balances } from "../../components/balances.tsx";
import { SelectField } from "../../components/field.tsx";
import { Panel, ScreenHead } from "../../components/panel.tsx";
import { Empty, Loading } from "../../components/states.tsx";
import { Instant } from "../../components/time.tsx";
import { UsageFigures } from "../../components/usage-figures.tsx";
import { hasBalances, totalsOf } from "../../components/usage-totals.ts";
import { CycleHistory } from "./cycle-history.tsx";
import { NotRead } from "./not-read.tsx";
import { usePortal, usePortalToken } from "./use-portal.ts";

/** One customer's balances, history and statements, for anyone who has the link. */
export function PortalScreen(): ReactNode {
  const token = usePortalToken();
  return token === null ? (
    <Loading what="your usage" rows={8} />
  ) : (
    <CustomerUsage key={token} token={token} />
  );
}

function CustomerUsage({ token }: { token: string }): ReactNode {
  const usage = usePortal<PortalUsage>(token, "usage");
  const [cycle, setCycle] = useState("");
  if (usage.kind !== "read") {
    return (
      <>
        <ScreenHead title="Usage" />
        <NotRead kind={usage.kind} what="your usage" />
      </>
    );
  }
  const { name, plan, plans, features, firstCycle, currentCycle, extraCycles } = usage.value;
  const nameOfPlan = (planKey: string): string =>
    plans.find(({ key }) => key === planKey)?.name ?? planName(planKey);
  const earlier = cyclesBefore(currentCycle, firstCycle, extraCycles);
  return (
    <>
      <ScreenHead title="Usage">{plan === null ? name : `${name} · ${nameOfPlan(plan)}`}</ScreenHead>
      {features.length === 0 && <Empty icon={Gauge} title="No plan or prepaid balance" />}
      {features.map((feature) => (
        <Panel
          key={feature.feature}
          id={`feature-${feature.feature}`}
          title={feature.name}
          about={
            <>
              This cycle ends <Instant ms={feature.cycle.endMs} />
            </>
          }
        >
          <UsageBar usage={{ ...totalsOf(feature), feature: feature.name }} />
          <UsageFigures usage={feature} featureName={feature.name} />
          {hasBalances(feature) && (
            <div className="border-t border-line pt-4">
              <Balances usage={feature} />
            </div>
          )}
        </Panel>
      ))}
      {earlier.length > 0 && (
        <SelectField
          label="Billing cycle"
          className="sm:w-56"
          value={cycle}
          onChange={(event) => setCycle(event.target.value)}
        >
          <option value="">This cycle</option>
          {earlier.map((each) => (
            <option key={each}>{each}</option>
          ))}
        </SelectField>
      )}
      <CycleHistory token={token} nameOfPlan={nameOfPlan} cycle={cycle || currentCycle} />
    </>
  );
}
