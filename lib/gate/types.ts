import type { OutOfRange } from "../shared/units.ts";
import type { EndedStatus } from "../billing/job-status.ts";
import type { ProviderName } from "../billing/provider.ts";
import type { Metadata } from "../usage/metadata.ts";

/** The kind of a job that names none. */
export const KIND_DEFAULT = "default";

export type JobStatus = "running" | EndedStatus;

/** The outcomes a caller may name when it settles; the other two are the gate's own. */
export type SettleOutcome = "completed" | "failed" | "cancelled";

/** What the step runner does with a job: one charge of `stepUnits` every `stepMs`, then settle as `endAs`. */
export interface RunnerPlan {
  readonly steps: number;
  readonly stepUnits: number;
  readonly stepMs: number;
  readonly endAs: SettleOutcome;
}

/** The facts of a job. The stored document has these fields and more. */
export interface Job {
  readonly key: string;
  readonly fingerprint: string;
  readonly kind: string;
  readonly feature: string;
  readonly status: JobStatus;
  readonly requestedUnits: number;
  /** The hold. Its size outlives the job: after the end it still says what was held. */
  readonly heldUnits: number;
  readonly usedUnits: number;
  /** Units that were reported or tried beyond the hold and never charged. */
  readonly overCapUnits: number;
  /** Number of the last charged step, 0 before the first. */
  readonly step: number;
  /** What the last step was charged, so that a repeat of it can be answered. */
  readonly lastStepUnits: number;
  /** Rises with every take-over; a call with an older fence is from a worker that lost the job. */
  readonly fence: number;
  readonly leaseMs: number;
  readonly leaseExpiresAtMs: number;
  /** The cycle that admitted the job. Its hold and use stay on that cycle's budget. */
  readonly cycle: string;
  readonly startedAtMs: number;
  readonly endedAtMs: number | null;
  readonly runner: RunnerPlan | null;
  /** Units that were reported after the job had ended. They are not billed. */
  readonly lateUnits?: number;
  readonly metadata?: Metadata;
  /** The caller estimated the usage, because its model provider did not report it. */
  readonly estimated?: boolean;
  /** The customer's own keys and sessions can read such a job, but not change it. */
  readonly startedByService?: boolean;
  /** Lets a worker recognize its own job in a replayed response. */
  readonly workerId?: string;
}

/** The serial point of an account, feature and cycle. `usedUnits` is settled use only; open use is inside the hold. */
export interface Budget {
  readonly usedUnits: number;
  readonly heldUnits: number;
}

/** A cycle without a budget row. */
export const NOTHING_YET: Budget = { usedUnits: 0, heldUnits: 0 };

/** A limit as an answer shows it. `limitUnits` null means unlimited. */
export interface LimitView {
  readonly limitUnits: number | null;
  readonly readAtMs: number;
  /** The read is older than a minute, or a plan change asked for a newer one. */
  readonly stale: boolean;
  readonly provider: ProviderName;
}

/** The numbers that a refusal for want of room carries. */
export interface RoomNumbers {
  readonly requestedUnits: number;
  readonly usedUnits: number;
  readonly heldUnits: number;
  readonly limitUnits: number;
  readonly freeUnits: number;
  readonly nextCycleStartMs: number;
}

export type RoomRefusal =
  | ({ readonly code: "limit_reached" } & RoomNumbers)
  | ({ readonly code: "held_by_running_jobs"; readonly earliestLeaseExpiresAtMs: number } & RoomNumbers);

export interface LimitUnknown {
  readonly code: "limit_unknown";
  readonly retryAfterMs: number;
}

/** The customer has no plan and no limit of its own. Retrying does not help. */
export interface NoPlan {
  readonly code: "no_plan";
}

export interface RateLimited {
  readonly code: "rate_limited";
  readonly limitPerMinute: number;
  readonly retryAfterMs: number;
}

export interface KeyConflict {
  readonly code: "key_conflict";
  readonly message: string;
}

/** The job was admitted in a cycle that is over, so what was left of that cycle's limit can no longer be had. */
export interface CycleEnded {
  readonly code: "cycle_ended";
  readonly cycle: string;
}

/** An invoice is overdue for longer than the operator puts up with. New jobs and extensions are refused. */
export interface PaymentOverdue {
  readonly code: "payment_overdue";
  readonly overdueSinceMs: number;
  readonly blockedSinceMs: number;
}

/** Every way an admission or extension is turned down by the gate itself. */
export type Refusal =
  | RoomRefusal
  | LimitUnknown
  | NoPlan
  | RateLimited
  | CycleEnded
  | PaymentOverdue
  | OutOfRange
  | KeyConflict;
