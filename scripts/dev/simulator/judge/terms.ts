/** One version of a customer's terms, and the values that follow from it. */
import type { Cycle } from "./cycles.ts";
import type { CapSetting, CustomerRequest } from "./operations.ts";
import { featurePriceOf, type Plan, type PlanEditVersions } from "./plans.ts";

/** A customer's plan and customer-specific settings, in effect from `fromMs`. */
export interface Terms {
  readonly fromMs: number;
  /** The time at which the change was made. It is earlier than `fromMs` if the change overlapped another one. */
  readonly datedMs?: number;
  readonly plan: Plan | null;
  readonly own: CustomerRequest;
  /** The index, in the timeline's log, of the step that created this version. */
  readonly step: number;
  /** Why this version began, if not by a change to the customer. */
  readonly cause?: PlanEditVersions | "new cycle";
}

/** The statement line on which some usage is billed. */
export interface ExpectedStatementLine {
  readonly feature: string;
  readonly cycle: string;
  readonly span: Cycle;
  readonly terms: Terms;
  readonly stripeCustomerId: string | null;
  readonly isCarried?: boolean;
  /** `atMs` is the usage's date. `step` is the length of the timeline's log when the usage was recorded. */
  readonly atMs: number;
  readonly step: number;
  /**
   * The Stripe customer that this usage belonged to before a correction, or null if there was none. It is saved because
   * a correction must not change that assignment.
   */
  readonly link?: string | null;
  /**
   * The plan as it stands after a correction that takes effect next cycle. The line uses this version if a later
   * correction shows that the customer never had the plan.
   */
  readonly listedPlan?: Plan;
}

/**
 * Returns the Stripe customer that a statement line's usage belongs to, or null. Usage priced at "0" belongs to no
 * Stripe customer. Usage without a price belongs to the linked Stripe customer.
 */
export function stripeCustomerOfLine({
  terms,
  feature,
  stripeCustomerId,
  link,
}: ExpectedStatementLine): string | null {
  if (link !== undefined) return link;
  return featurePriceOf(terms.plan, feature) === 0 ? null : stripeCustomerId;
}

/** Returns a feature's limit. The units of add-ons raise it, unless the customer's own limit blocks the feature. */
export function limitOf({ plan, own }: Terms, feature: string, addOnUnits: number): number {
  const limit = { ...plan?.limits, ...own.limits }[feature];
  const isRaised = plan !== null && own.limits?.[feature] !== 0;
  return limit === null ? Infinity : (limit ?? 0) + (isRaised ? addOnUnits : 0);
}

export function capsOf({ plan, own }: Terms, feature: string): CapSetting[] {
  const caps = [...(plan?.caps ?? []), ...(own.caps ?? [])].filter((cap) => cap.feature === feature);
  return [...new Map(caps.map((cap) => [cap.key, cap])).values()];
}

/** Returns a whole month's included units under these terms, with the customer's overrides taken from `own`. */
export function monthlyUnits(
  { plan, own: { seats = 1 } }: Terms,
  feature: string,
  own: Terms["own"],
): number | undefined {
  const [base, perSeat] = [{ ...plan?.included, ...own.included }[feature], plan?.includedPerSeat[feature]];
  return perSeat === undefined ? base : (base ?? 0) + seats * perSeat;
}

/**
 * Returns a feature's per-cycle caps, the only ones modelled here. The other caps of these customers count all usage,
 * so they never affect which balance pays.
 */
export function cycleCapsOf(terms: Terms, feature: string): CapSetting[] {
  return capsOf(terms, feature).filter(({ per }) => per === "cycle");
}
