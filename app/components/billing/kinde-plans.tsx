"use client";

import { createContext, type ReactNode, useContext } from "react";
import type { KindePlan } from "../../../lib/providers/kinde/plans.ts";
import { must } from "../../../lib/shared/assert.ts";
import { planNameLookup } from "./plans.ts";

const Plans = createContext<readonly KindePlan[] | null>(null);

export function KindePlans(props: { plans: readonly KindePlan[]; children: ReactNode }): ReactNode {
  return <Plans value={props.plans}>{props.children}</Plans>;
}

/** Returns the plans configured in HOLDFAST_KINDE_PLANS. */
export function useKindePlans(): readonly KindePlan[] {
  return must(useContext(Plans), "the root layout provides Kinde's plans");
}

export function useKindePlanName(): ReturnType<typeof planNameLookup> {
  return planNameLookup(useKindePlans());
}
