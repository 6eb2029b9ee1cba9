/**
 * Every code that an error response can have, with its HTTP status and title. Codes are part of the API: clients match
 * on them, so never rename one or change its meaning.
 */
export const PROBLEMS = {
  invalid: { status: 400, title: "Invalid request" },
  out_of_range: { status: 400, title: "Number out of range" },
  unauthorized: { status: 401, title: "A valid API key is required" },
  webhook_refused: { status: 401, title: "Webhook verification failed" },
  limit_reached: { status: 402, title: "Usage limit reached" },
  held_by_running_jobs: { status: 402, title: "Running jobs are holding the remaining quota" },
  no_plan: { status: 402, title: "The customer has no plan" },
  no_credits: { status: 402, title: "No credits left this month" },
  payment_overdue: { status: 402, title: "An invoice is overdue" },
  forbidden: { status: 403, title: "Permission denied" },
  model_not_allowed: { status: 403, title: "The customer cannot use this model" },
  link_blocked: { status: 403, title: "An operator blocked the link" },
  not_found: { status: 404, title: "Not found" },
  method_not_allowed: { status: 405, title: "Method not allowed" },
  key_conflict: { status: 409, title: "Idempotency key conflict" },
  customer_conflict: { status: 409, title: "The change conflicts with the customer's state" },
  cycle_ended: { status: 409, title: "The job's billing cycle has ended" },
  code_taken: { status: 409, title: "The link code is taken" },
  limit_of_plan: { status: 409, title: "This account's limit is set by its plan" },
  lease_lost: { status: 409, title: "The job's lease expired or was taken over" },
  not_running: { status: 409, title: "The job has already ended" },
  job_running: { status: 409, title: "The job has not been settled" },
  feature_in_use: { status: 409, title: "The feature is in use" },
  plan_changed: { status: 409, title: "The plan has changed since the preview" },
  plan_in_use: { status: 409, title: "The plan has customers" },
  step_conflict: { status: 409, title: "Step out of sequence" },
  too_late: { status: 409, title: "The reminder is already due" },
  event_running: { status: 409, title: "The event is being processed" },
  review_conflict: { status: 409, title: "The decision conflicts with the review's state" },
  too_large: { status: 413, title: "The request body is too large" },
  unsupported_encoding: { status: 415, title: "The content encoding is not supported" },
  rate_limited: { status: 429, title: "Job rate limit exceeded" },
  too_many_running_jobs: { status: 429, title: "Too many running jobs" },
  too_many_requests: { status: 429, title: "Too many requests" },
  internal: { status: 500, title: "Internal server error" },
  limit_unknown: { status: 503, title: "The usage limit is temporarily unavailable" },
  busy: { status: 503, title: "Too many concurrent requests" },
  unavailable: { status: 503, title: "Service unavailable" },
} as const satisfies Record<string, { status: number; title: string }>;

export type ProblemCode = keyof typeof PROBLEMS;

/**
 * A validation error in a request. `path` names the field, such as "units" or "runner.steps", and is empty for the
 * whole body.
 */
export interface FieldError {
  readonly path: string;
  readonly message: string;
}

/** An RFC 9457 error body. Extra members give the numbers behind a refusal. */
export interface Problem {
  readonly type: string;
  readonly code: ProblemCode;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly errors?: readonly FieldError[];
  readonly [extra: string]: unknown;
}

/** The `type` URI of a code. It is a URN, because there is no page for a client to fetch. */
export function problemType(code: ProblemCode): string {
  return `urn:holdfast:problem:${code}`;
}

/** Builds the body of an error response. `extra` never overrides the standard members. */
export function makeProblem(code: ProblemCode, detail: string, extra: Record<string, unknown> = {}): Problem {
  const { status, title } = PROBLEMS[code];
  return { ...extra, type: problemType(code), code, title, status, detail };
}
