import { literals } from "convex-helpers/validators";
import type { Infer } from "convex/values";
import { type CustomerStatus, STATUS_GROUPS } from "./limit-status.ts";

/* The filters of the customer list, which the dashboard, the API and the CSV share. */

/**
 * Where a customer is in the life of its subscription. It is independent of the status, because a trial can also be at
 * its limit. A customer that renews, or has never subscribed, has no stage.
 */
export const STAGES = ["trial", "trial_canceling", "canceling", "canceled"] as const;
export const stageValidator = literals(...STAGES);
export type Stage = Infer<typeof stageValidator>;

export const CUSTOMER_FILTERS = [
  "trial",
  "canceled",
  "overdue",
  "stopped",
  "blocked",
  "running_out",
  "near",
  "no_plan",
  "no_subscription",
  "uninvoiced",
] as const;
/** A deleted customer has no external id, so only the dashboard lists it. */
export type CustomerFilter = (typeof CUSTOMER_FILTERS)[number] | "deleted";

export interface Selection {
  readonly statuses: readonly CustomerStatus[];
  /** Absent if the stage does not matter. */
  readonly stages?: readonly Stage[];
}

export function selectionOf(only: CustomerFilter | undefined): Selection {
  const statuses = STATUS_GROUPS.all;
  if (only === "trial") return { statuses, stages: ["trial", "trial_canceling"] };
  if (only === "canceled") return { statuses, stages: ["trial_canceling", "canceling", "canceled"] };
  if (only === undefined || only === "no_subscription" || only === "uninvoiced") return { statuses };
  return { statuses: STATUS_GROUPS[only] };
}

/** Only the filters by status and plan have an index for each sort order. The others list the newest first. */
export function isSortable(only: CustomerFilter | undefined, version: number | undefined): boolean {
  return version === undefined && (only === undefined || Object.hasOwn(STATUS_GROUPS, only));
}
