"use client";

import type { FunctionReturnType } from "convex/server";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features.ts";
import { ButtonLink } from "../ui/button.tsx";
import { clickLimitStatus } from "../billing/click-limit.ts";
import { formatInstant } from "../ui/format.ts";
import { useKindePlans } from "../billing/kinde-plans.tsx";
import { Notice } from "../ui/notice.tsx";
import { usePeriodQuery } from "../queries/use-period-query.ts";
import { hasLargerPlan } from "../billing/plans.ts";

type ClickUsage = FunctionReturnType<typeof api.dashboard.usage.clicks>;

export function useClickUsage(): ClickUsage | undefined {
  return usePeriodQuery(api.dashboard.usage.clicks, {}, ({ cycle }) => cycle.endMs);
}

/** Shows the clicks of a customer that has a click limit. */
export function ClickLimitNotice({
  usage,
  hidesPlans,
}: {
  usage: ClickUsage | undefined;
  hidesPlans?: true;
}): ReactNode {
  const canUpgrade = hasLargerPlan(useKindePlans(), FEATURE_CLICKS, usage?.limit ?? null);
  const status = usage && clickLimitStatus(usage, formatInstant);
  if (!status) return null;
  const offersPlans = canUpgrade && !hidesPlans && status.tone !== "info";
  return (
    <Notice
      isAnnounced={status.tone === "bad"}
      tone={status.tone}
      title={status.title}
      next={
        offersPlans ? (
          <ButtonLink href="/app/plan" size="sm">
            View plans
          </ButtonLink>
        ) : undefined
      }
    >
      {status.text}
    </Notice>
  );
}
