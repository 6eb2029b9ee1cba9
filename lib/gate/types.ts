import type { Infer, ObjectType } from "convex/values";
import type * as validators from "./validators.ts";

/** The kind of a job that names none. */
export const KIND_DEFAULT = "default";

export type SettleOutcome = Infer<typeof validators.settleOutcomeValidator>;
export type JobStatus = Infer<typeof validators.jobStatusValidator>;
export type RunnerPlan = Infer<typeof validators.runnerPlanValidator>;
export type Job = Readonly<ObjectType<typeof validators.jobFields>>;
export type JobLabels = ObjectType<typeof validators.jobLabelFields>;
export type RequestInput = ObjectType<typeof validators.requestArgs> & { readonly key: string };
export type LimitView = Infer<typeof validators.limitViewValidator>;

export type Refusal = Infer<typeof validators.refusalValidator>;
export type RefusalOf<Code extends Refusal["code"]> = Extract<Refusal, { code: Code }>;
export type RoomNumbers = Omit<RefusalOf<"limit_reached">, "code">;
export type LimitUnknown = RefusalOf<"limit_unknown">;
export type NoPlan = RefusalOf<"no_plan">;
export type RateLimited = RefusalOf<"rate_limited">;
export type PaymentOverdue = RefusalOf<"payment_overdue">;

/** The usage of an account, feature and cycle. Charges of running jobs are inside `heldUnits`. */
export interface Budget {
  readonly usedUnits: number;
  readonly heldUnits: number;
}

/** A cycle without a budget row. */
export const NOTHING_YET: Budget = { usedUnits: 0, heldUnits: 0 };
