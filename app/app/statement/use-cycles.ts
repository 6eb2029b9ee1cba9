"use client";

import { useQuery } from "convex/react";
import { api } from "../../../convex/_generated/api";
import { cycleMonth } from "../../components/billing/cycle-text.ts";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";
import { useTextFilter } from "../../components/ui/use-filter.ts";
import type { PlanNameLookup } from "../../components/billing/plans.ts";
import { useUsage } from "../../components/usage/use-usage.ts";

interface Cycles {
  /** Undefined while loading. */
  readonly current: string | undefined;
  /** Newest first. */
  readonly earlier: readonly string[];
}

export function useCycles(): Cycles {
  // `useUsage` also refreshes the entitlements from the provider, which include the prices.
  const current = useUsage()?.cycle.name;
  const earlier = useQuery(
    api.dashboard.entries.earlierCycles,
    current === undefined ? "skip" : { cycle: current },
  );
  return earlier === undefined ? { current: undefined, earlier: [] } : { current, earlier };
}

export interface CycleChoice {
  /** The cycle in the URL, or else the current one. Undefined while loading. */
  readonly cycle: string | undefined;
  /** Whether the URL names one of the customer's cycles. */
  readonly isChosen: boolean;
  /** The properties of a `FilterField`. */
  readonly field: {
    readonly options: readonly (readonly [string, string])[];
    readonly value: string;
    readonly onChange: (cycle: string) => void;
  };
}

export function useCycleChoice(): CycleChoice {
  const { current, earlier } = useCycles();
  const [chosen, onChange] = useTextFilter("cycle");
  const isChosen = chosen === current || earlier.includes(chosen);
  const cycle = isChosen ? chosen : current;
  const options = [
    [current ?? "", "This cycle"] as const,
    ...earlier.map((name) => [name, cycleMonth(name)] as const),
  ];
  return { cycle, isChosen, field: { options, value: cycle ?? "", onChange } };
}

export function usePlanNames(): PlanNameLookup {
  const plans = useQuery(api.portal.planNames, {});
  const kindePlanName = useKindePlanName();
  return (key) => plans?.find((plan) => plan.key === key)?.name ?? kindePlanName(key);
}
