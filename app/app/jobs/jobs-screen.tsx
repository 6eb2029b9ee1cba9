"use client";

import { useQuery } from "convex/react";
import { lazy, Suspense } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { displayOf, formatFigure } from "../../../lib/shared/unit-text.ts";
import { formatLimitWithLabel } from "../../components/billing/limit-text.ts";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { MeterBar, MeterSwatch } from "../../components/ui/meter-bar.tsx";
import { ScreenHeader } from "../../components/ui/panel.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { prepaidTotalOf, usageTotalsWithGrants } from "../../components/billing/usage-totals.ts";
import { spentSoFarText } from "../../components/billing/limit-warning.ts";
import { useUsage } from "../../components/usage/use-usage.ts";
import { HoldEstimatesPanel } from "./estimates.tsx";
import { FIRST_JOB_PAGE_ARGS, JobTable } from "./job-table.tsx";
import { LiveJobs, NEWEST_JOBS_ARGS } from "./live-jobs.tsx";
import { FIRST_REFUSAL_PAGE_ARGS, RefusedJobs } from "../../components/jobs/refused-jobs.tsx";
import { StartJobs } from "./start-jobs.tsx";

/** The panel is loaded only if a model is configured. */
const PromptPanel = lazy(async () => ({ default: (await import("./prompt-panel.tsx")).PromptPanel }));

export function JobsScreen({ model, isOperator }: { model: string | null; isOperator: boolean }) {
  // Three panels appear only if they have data. To avoid layout shifts, wait for the queries of all three panels, and
  // for the job list, which is above the last panel.
  const results = [
    useUsage(),
    useQuery(api.gate.listJobs, NEWEST_JOBS_ARGS),
    useQuery(api.gate.estimates, {}),
    useQuery(api.dashboard.estimates.ended, {}),
    useQuery(api.gate.listJobs, FIRST_JOB_PAGE_ARGS),
    useQuery(api.dashboard.refusals.recent, FIRST_REFUSAL_PAGE_ARGS),
  ];
  return (
    <>
      <ScreenHeader title="Jobs" docs="for-your-customers#jobs">
        A job reserves tokens before it starts and cannot exceed that hold.
      </ScreenHeader>
      <QuotaSummary />
      {model !== null && <PromptPanel model={model} />}
      <StartJobs showsModelHint={isOperator && model === null} />
      {results.includes(undefined) ? (
        <Loading what="your jobs" rows={6} />
      ) : (
        <>
          <LiveJobs />
          {/* The lists wait for the chart's script too, because the chart would push them down. */}
          <Suspense fallback={<Loading what="your jobs" rows={6} />}>
            <HoldEstimatesPanel />
            <JobTable />
            <RefusedJobs />
          </Suspense>
        </>
      )}
    </>
  );
}

/** A summary of the Usage screen, shown where jobs are started. */
function QuotaSummary() {
  const usage = useUsage();
  const display = displayOf(useFeatureUnit()(FEATURE_TOKENS));
  const totals = usage && usageTotalsWithGrants(usage);
  const figure = (units: number): string => formatFigure(units, display, "used");
  return (
    <section aria-label="Quota" className="flex flex-col gap-2">
      <MeterBar
        isSmall
        label="Available and held"
        whole={totals?.limit?.limitUnits ?? "unknown"}
        parts={[
          { name: "available", units: usage?.freeUnits ?? 0, look: "used" },
          { name: "held", units: totals?.heldUnits ?? 0, look: "held" },
        ]}
      />
      <p className="flex min-h-11 flex-wrap gap-x-4 gap-y-1 text-sm text-muted tabular-nums sm:min-h-5">
        {usage !== undefined && totals !== undefined && (
          <>
            {usage.freeUnits !== null && (
              <Part look="used" name="available" figure={formatFigure(usage.freeUnits, display, "left")} />
            )}
            <Part name="used" figure={figure(totals.usedUnits)} />
            <Part
              look="held"
              name={totals.heldUnits > 0 ? `held, ${spentSoFarText(usage, display)}` : "held"}
              figure={figure(totals.heldUnits)}
            />
            <span className="ml-auto first-letter:uppercase">
              {formatLimitWithLabel(usage.limit, display)}
              {prepaidTotalOf(usage) > 0 && ` + ${figure(prepaidTotalOf(usage))} prepaid`}
              {usage.caps.length > 0 && ", usage caps apply"}
            </span>
          </>
        )}
      </p>
    </section>
  );
}

function Part({ look, name, figure }: { look?: "used" | "held"; name: string; figure: string }) {
  return (
    <span className="flex items-center gap-1.5">
      {look && <MeterSwatch look={look} />}
      <span className="text-ink">{figure}</span> {name}
    </span>
  );
}
