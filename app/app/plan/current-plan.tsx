"use client";

import { useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";
import { currentPlanKey } from "../../components/billing/plans.ts";

/** The customer's plan, for the corner of a panel. */
export function CurrentPlan(): ReactNode {
  const planName = useKindePlanName();
  const me = useQuery(api.signIn.me, {});
  if (me == null) return null;
  return (
    <p className="text-sm text-muted">
      {!me.hasNoPlan && "Plan "}
      <span className="font-medium text-ink">{planName(currentPlanKey(me))}</span>
    </p>
  );
}
