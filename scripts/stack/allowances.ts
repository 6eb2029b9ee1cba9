import { DEFAULT_ALLOWANCES, parseAllowances } from "../../lib/rules/inbox/allowance.ts";
import { configuredKindePlans } from "../../lib/providers/kinde/plans.ts";

/**
 * Returns an error message if HOLDFAST_ALLOWANCES does not match the plans in HOLDFAST_KINDE_PLANS, or null.
 * HOLDFAST_ALLOWANCES must list every plan, because a customer on an unlisted plan triggers a review. It must list the
 * free plan first, because only customers on the first plan can delete their account. Both settings must already be
 * valid.
 */
export function allowancesMismatch(env: Readonly<Record<string, string | undefined>>): string | null {
  const plans = configuredKindePlans(env) ?? [];
  const setting = env["HOLDFAST_ALLOWANCES"] ?? "";
  const { freePlanKey, unitsByPlan } = setting === "" ? DEFAULT_ALLOWANCES : parseAllowances(setting);
  const free = plans.filter(({ fee }) => Number(fee) === 0).map(({ key }) => key);
  const freeKey = free.length === 0 || free.includes(freePlanKey) ? freePlanKey : free[0]!;
  const listed = plans.map(({ key }) => key);
  if (freeKey === freePlanKey && listed.every((key) => Object.hasOwn(unitsByPlan, key))) return null;
  const units = new Map(Object.entries(unitsByPlan));
  const keys = new Set([freeKey, ...listed, ...(setting === "" ? [] : units.keys())]);
  const example = [...keys].map((key) => `${key}=${units.get(key) ?? 0}`).join(",");
  return `each plan of HOLDFAST_KINDE_PLANS needs its monthly reminder credits, with the free plan first; set HOLDFAST_ALLOWANCES=${example}`;
}
