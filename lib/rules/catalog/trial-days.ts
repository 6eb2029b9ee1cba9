import { isFreePlan } from "../billing/prices.ts";

/** Stripe's limit on the length of a trial. */
export const TRIAL_DAYS_MAX = 730;

type TrialPlan = Parameters<typeof isFreePlan>[0] & { readonly trialDays?: number; readonly isAddOn?: true };

/** Says why a plan cannot have its `trialDays`, or returns null. */
export function planTrialError({ trialDays, ...plan }: TrialPlan): string | null {
  if (trialDays === undefined) return null;
  if (!Number.isInteger(trialDays) || trialDays < 0 || trialDays > TRIAL_DAYS_MAX)
    return `trialDays must be a whole number from 0 to ${TRIAL_DAYS_MAX}`;
  if (plan.isAddOn) return "An add-on cannot have trialDays, because a trial has no add-ons";
  // The days would be ignored, although a seller could expect them to end the free plan.
  return isFreePlan(plan) ? "A plan without a fee or price cannot have trialDays. Set it to 0" : null;
}
