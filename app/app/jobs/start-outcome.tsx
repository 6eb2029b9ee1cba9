"use client";

import { useQueries } from "convex/react";
import { useMemo } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { useFigure } from "../../components/billing/use-features.ts";
import { ButtonLink } from "../../components/ui/button.tsx";
import { Notice } from "../../components/ui/notice.tsx";
import { useRefusalText } from "../../components/jobs/customer-refusal-text.ts";
import { highestPlanLimit } from "../../components/billing/plans.ts";
import { HeldQuotaAdvice } from "./held-quota-advice.tsx";
import { earlyEndReasons, startedJobsTitle, startedJobsTone, startedJobsSummary } from "./started-text.ts";
import type { Admission } from "./use-admission.ts";
import { useKindePlans } from "../../components/billing/kinde-plans.tsx";

export type JobStartOutcome = Admission | { readonly kind: "broken" };

/**
 * The result of the last click on a start button. It shows how many jobs started, why any others did not start, and
 * what to do next.
 */
export function StartOutcome({ outcomes }: { outcomes: readonly JobStartOutcome[] }) {
  const plans = useKindePlans();
  const describeRefusal = useRefusalText();
  const started = outcomes.filter((outcome) => outcome.kind === "admitted");
  const refused = outcomes.filter((outcome) => outcome.kind === "refused");
  const broken = outcomes.filter((outcome) => outcome.kind === "broken");
  // Show one refusal per error code. Refusals with the same code carry different numbers, so keep the last refusal,
  // whose numbers include the holds of all earlier jobs.
  const byCode = new Map(refused.map(({ refusal }) => [refusal.code, refusal]));
  return (
    <div role="status" className="flex flex-col gap-1.5 empty:hidden">
      {started.length > 0 && (
        <StartedJobs jobs={started.map(({ job }) => job)} requestedCount={outcomes.length} />
      )}
      {[...byCode.values()].map((refusal) => {
        const { title, detail, next } = describeRefusal(refusal);
        const count = refused.filter((outcome) => outcome.refusal.code === refusal.code).length;
        return (
          <Notice
            isInline
            key={refusal.code}
            tone={refusal.code === "held_by_running_jobs" ? "warn" : "bad"}
            title={
              outcomes.length === 1 ? title : `${count} of ${outcomes.length} refused: ${title.toLowerCase()}`
            }
            next={
              <div className="flex flex-col items-start gap-2">
                <span>
                  {refusal.code === "held_by_running_jobs" ? <HeldQuotaAdvice next={next} /> : next}
                </span>
                {refusal.code === "limit_reached" &&
                  refusal.cap === undefined &&
                  refusal.limitUnits < highestPlanLimit(plans, refusal.feature) && (
                    <ButtonLink href="/app/plan" size="sm">
                      View plans
                    </ButtonLink>
                  )}
              </div>
            }
          >
            {detail}
          </Notice>
        );
      })}
      {broken.length > 0 && (
        <Notice
          isInline
          tone="bad"
          title={broken.length === 1 ? "The request failed" : `${broken.length} requests failed`}
          next="Try again. Retrying cannot start a job twice."
        />
      )}
    </div>
  );
}

/** The current state of the jobs that the last click started. */
function StartedJobs({ jobs, requestedCount: count }: { jobs: readonly JobView[]; requestedCount: number }) {
  const figure = useFigure(FEATURE_TOKENS);
  const ids = jobs.map(({ id }) => id).join(" ");
  const requested = useMemo(
    () =>
      Object.fromEntries(
        ids.split(" ").map((jobId) => [jobId, { query: api.gate.getJob, args: { jobId } }] as const),
      ),
    [ids],
  );
  const results: Record<string, JobView | Error | null | undefined> = useQueries(requested);
  const current = jobs.map((job) => {
    const now = results[job.id];
    return now == null || now instanceof Error ? job : now;
  });
  return (
    <Notice isInline tone={startedJobsTone(current)} title={startedJobsTitle(current, count)}>
      {earlyEndReasons(current, figure).map((text) => (
        <p key={text}>{text}</p>
      ))}
      <p>{startedJobsSummary(current, figure)}</p>
    </Notice>
  );
}
