"use client";

import { useSearchParams } from "next/navigation";
import { useLayoutEffect, useState } from "react";
import { useFeatureUnit } from "../components/billing/use-features.ts";
import { Notice } from "../components/ui/notice.tsx";
import {
  newLimitText,
  trackPlanLimit,
  type PlanLimitState,
  type Usage,
} from "../components/billing/limit-warning.ts";
import { PREVIOUS_PLAN_PARAM } from "../components/session/plan-before.ts";
import { useKindePlanName } from "../components/billing/kinde-plans.tsx";

/** Shows the current plan and its limit to a customer who returns from the provider's plan page. */
export function PlanChangeNotice({ planKey, usage }: { planKey: string | null; usage: Usage }) {
  const planName = useKindePlanName();
  const unit = useFeatureUnit()(usage.feature);
  const [before] = useState(useSearchParams().get(PREVIOUS_PLAN_PARAM));
  // Remove the parameter from the URL before the first paint, so that a reload or a bookmark does not repeat the
  // notice.
  useLayoutEffect(() => {
    if (before !== null) window.history.replaceState(null, "", window.location.pathname);
  }, [before]);
  const { limit } = usage;
  const [seen, setSeen] = useState<PlanLimitState | null>(null);
  const now = trackPlanLimit(seen, planKey, limit);
  if (now !== seen) setSeen(now);
  if (before === null || planKey === null) return null;
  if (planKey === before) {
    return (
      <Notice isAnnounced tone="info" title={`You are still on ${planName(planKey)}`}>
        If you changed plans, this page updates when the billing provider confirms it.
      </Notice>
    );
  }
  return (
    <Notice isAnnounced tone="good" title={`You are now on ${planName(planKey)}`}>
      {newLimitText(limit, now.hasLimit, unit)}
    </Notice>
  );
}
