"use client";

import { useQuery } from "convex/react";
import { lazy, type ReactNode, Suspense } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS, featureByKey } from "../../../lib/rules/billing/features.ts";
import { Balance } from "../../components/billing/balance.tsx";
import { useFeatures } from "../../components/billing/use-features.ts";
import { usePeriodQuery } from "../../components/queries/use-period-query.ts";
import { ScreenHeader } from "../../components/ui/panel.tsx";
import { Loading } from "../../components/ui/states.tsx";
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

function QuotaSummary(): ReactNode {
  const usage = useUsage();
  const feature = featureByKey(useFeatures(), FEATURE_TOKENS);
  const price = usePeriodQuery(
    api.dashboard.usage.price,
    { feature: FEATURE_TOKENS },
    () => usage?.cycle.endMs ?? Infinity,
  );
  return (
    // The height is reserved, so that the buttons below do not move when the balance loads or a job starts.
    <section aria-label="Quota" className="min-h-52 md:min-h-22">
      {usage && price && <Balance isCompact usage={{ ...usage, ...price }} feature={feature} />}
    </section>
  );
}
