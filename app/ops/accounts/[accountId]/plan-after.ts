import { usePlans } from "../customer-cells.tsx";

export function planAfterText(name: string | null): string {
  return name === null ? "The customer then has no plan." : `The customer then has the plan ${name}.`;
}

/** Says which plan a customer has once its subscription no longer sets one. Empty until the plans have loaded. */
export function useDefaultPlanText(): string {
  const plans = usePlans();
  return plans === undefined ? "" : planAfterText(plans.find(({ isDefault }) => isDefault)?.name ?? null);
}
