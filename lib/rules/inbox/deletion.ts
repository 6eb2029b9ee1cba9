/*
 * The user of a deleted account never gets a second one, because the provider keeps their customer and agreement, with
 * one meter per cycle. Two ledgers would overwrite each other's totals, underbill and appear as drift in
 * reconciliation. A new free plan would grant the cycle's limit twice, and an event's account would depend on arrival
 * order. A new user is a new customer, with a separate agreement and meters.
 */

/** A reason why a customer cannot delete their account yet. */
export type DeletionObstacle =
  /**
   * The provider owns the subscription. Deleting the account would not end the subscription, and the customer would
   * keep paying.
   */
  | { readonly code: "paid_plan"; readonly planKey: string }
  /**
   * Running jobs hold units and would keep using them. `lastLeaseExpiresAtMs` is when the last of these jobs expires
   * unless a heartbeat renews its lease.
   */
  | { readonly code: "jobs_running"; readonly count: number; readonly lastLeaseExpiresAtMs: number };

export interface DeletionFacts {
  readonly freePlanKey: string;
  /** The plan according to the billing events. */
  readonly planKey: string;
  /** The plan that the provider reported when the limit was last read, or null. */
  readonly limitPlanKey: string | null;
  readonly running: readonly { readonly leaseExpiresAtMs: number }[];
}

/**
 * Lists everything that prevents the deletion. A paid plan counts if either the events or the provider report it,
 * because either may be out of date.
 */
export function deletionObstacles(facts: DeletionFacts): DeletionObstacle[] {
  const obstacles: DeletionObstacle[] = [];
  const { freePlanKey, planKey, limitPlanKey, running } = facts;
  const paidKey = [planKey, limitPlanKey].find((key) => key !== null && key !== freePlanKey);
  if (paidKey != null) obstacles.push({ code: "paid_plan", planKey: paidKey });
  if (running.length > 0) {
    const lastLeaseExpiresAtMs = Math.max(...running.map(({ leaseExpiresAtMs }) => leaseExpiresAtMs));
    obstacles.push({ code: "jobs_running", count: running.length, lastLeaseExpiresAtMs });
  }
  return obstacles;
}

/**
 * Whether deletion is blocked by a paid plan that only the cached limit reports. A limit is read only on demand, so the
 * cached limit may be from before the plan ended.
 */
export function isBlockedByCachedPlan(planKey: string, obstacles: readonly DeletionObstacle[]): boolean {
  return obstacles.some((obstacle) => obstacle.code === "paid_plan" && obstacle.planKey !== planKey);
}

/** Whether the customer typed the confirmation: the account's email, or its name if it has no email. */
export function isDeletionConfirmed(
  { email, name }: { readonly email: string | null; readonly name: string },
  typed: string,
): boolean {
  return typed.trim().toLowerCase() === (email ?? name).trim().toLowerCase();
}
