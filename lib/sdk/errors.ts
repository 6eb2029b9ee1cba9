import type { Job, Problem, Problems, Refusal } from "./api.generated.ts";

/** Codes that the SDK raises itself. All others come from the API. */
type ClientErrorCode =
  | "connection_failed"
  | "unexpected_response"
  | "job_ended"
  | "job_running"
  | "capped"
  | "usage_not_recorded"
  | "usage_refused"
  | "unbounded_call"
  | "invalid_webhook";

export type ErrorCode = Problem["code"] | ClientErrorCode;

/** The base class of the SDK's errors. Match on `code`, not on the message. */
export class HoldfastError extends Error {
  override name = "HoldfastError";
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** An error response from the API. */
export class HoldfastApiError<Code extends keyof Problems = keyof Problems> extends HoldfastError {
  override name = "HoldfastApiError";
  readonly status: number;
  /** The response body, including the fields specific to its code. */
  readonly problem: Problems[Code];
  readonly requestId: string | null;
  readonly retryAfterMs: number | null;

  constructor(problem: Problem, response: Pick<HoldfastApiError, "status" | "requestId" | "retryAfterMs">) {
    super(problem.code, problem.detail);
    this.problem = problem as Problems[Code];
    this.status = response.status;
    this.requestId = response.requestId;
    this.retryAfterMs = response.retryAfterMs;
  }
}

/** No response arrived from Holdfast. The request may still have succeeded. */
export class HoldfastConnectionError extends HoldfastError {
  override name = "HoldfastConnectionError";
  /** For example `ECONNREFUSED`, `ETIMEDOUT`, or `HTTP 502` from a proxy. */
  readonly reason: string;

  constructor(reason: string, options?: ErrorOptions) {
    super("connection_failed", `No response from Holdfast (${reason})`, options);
    this.reason = reason;
  }
}

/** The state of a job does not allow work to start or continue. */
export class HoldfastJobError extends HoldfastError {
  override name = "HoldfastJobError";
  readonly job: Job;

  constructor(code: "job_ended" | "job_running" | "capped" | "lease_lost", message: string, job: Job) {
    super(code, message);
    this.job = job;
  }
}

/** Continues "Job … " for a job that had ended before its settlement. */
export function describeEarlierEnd({ status, replacedByAttempt }: Job): string {
  return replacedByAttempt === undefined
    ? `had already ended as ${status}`
    : `was replaced by attempt ${replacedByAttempt}`;
}

/** A usage event with `enforce` was refused because of a limit, a cap or a blocked customer. */
export class HoldfastRefusalError extends HoldfastError {
  override name = "HoldfastRefusalError";
  readonly refusal: Refusal;

  constructor(message: string, refusal: Refusal) {
    super("usage_refused", message);
    this.refusal = refusal;
  }
}

/** Narrows to an API error with one of `codes`, which types the fields of its `problem`. */
export function isApiError<Code extends keyof Problems>(
  error: unknown,
  ...codes: Code[]
): error is HoldfastApiError<Code> {
  return error instanceof HoldfastApiError && (codes.length === 0 || codes.includes(error.code as Code));
}

/** True when Holdfast could not make a decision, as opposed to refusing the request. */
export function isOutage(error: unknown): boolean {
  return error instanceof HoldfastConnectionError || (isApiError(error) && error.status >= 500);
}

export function requireInteger(name: string, value: number, minimum = 0): void {
  if (Number.isSafeInteger(value) && value >= minimum) return;
  throw new RangeError(`${name} must be an integer of at least ${minimum}, got ${String(value)}`);
}
