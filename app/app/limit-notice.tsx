"use client";

import { useQuery } from "convex/react";
import { api } from "../../convex/_generated/api";
import { ButtonLink } from "../components/ui/button.tsx";
import { formatInstant } from "../components/ui/format.ts";
import { Notice } from "../components/ui/notice.tsx";
import { useFeatures } from "../components/billing/use-features.ts";
import type { Usage } from "../components/billing/limit-warning.ts";
import { hasLargerPlan } from "../components/billing/plans.ts";
import { quotaWarning } from "./quota-warning.ts";
import { useKindePlans } from "../components/billing/kinde-plans.tsx";

/**
 * Warns when usage reaches 80% and 100% of the limit or of a cap. If only holds fill the limit, the warning suggests no
 * upgrade, because holds may be released.
 */
export function LimitNotice({ usage }: { usage: Usage }) {
  const display = useFeatures().find(({ key }) => key === usage.feature)?.display;
  const warning = quotaWarning(
    { ...usage, display },
    formatInstant,
    hasLargerPlan(useKindePlans(), usage.feature, usage.limit),
  );
  // The banner of a customer without a plan already explains a limit of 0.
  const isExplained =
    useQuery(api.signIn.me, {})?.hasNoPlan && usage.limit?.limitUnits === 0 && usage.grants.length === 0;
  if (warning === null || isExplained) return null;
  return (
    <Notice
      isAnnounced
      tone={warning.tone}
      title={warning.title}
      next={
        <div className="flex flex-wrap items-center gap-3">
          <span>{warning.next}</span>
          {warning.offersPlans && (
            <ButtonLink href="/app/plan" size="sm">
              View plans
            </ButtonLink>
          )}
        </div>
      }
    >
      {warning.detail}
    </Notice>
  );
}
