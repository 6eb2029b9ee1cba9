import { refusalText } from "../../rules/gate/refusal-text.ts";
import { unreachable } from "../../shared/assert.ts";
import type { z } from "zod";
import { formatAmount } from "../../shared/unit-text.ts";
import type { PlainResponse } from "../http/messages.ts";
import { refusalCounts } from "../observability/request-counts.ts";
import { problemResponse } from "./responses.ts";
import type { job, refusal } from "./response-schemas.ts";
import { isRunningJobRefusal } from "../../rules/gate/running-jobs.ts";

type Refusal = z.output<typeof refusal>;
type Job = z.output<typeof job>;

const isoTime = (instantMs: number): string => new Date(instantMs).toISOString();

/**
 * Builds the response for a refused admission, extension, charge or settlement. It includes the refusal's numbers and
 * advice on what to do next.
 */
export function refusalResponse(refused: Refusal, willRetry: boolean = false): PlainResponse {
  // A waiting call is refused many times before it runs, so count only its last refusal.
  if (!willRetry || !isRunningJobRefusal(refused)) refusalCounts()[refused.code] += 1;
  // A refusal's message becomes the problem's detail or a field error. Its other fields are passed through.
  const { code, message: _message, ...numbers } = { message: "", ...refused };
  const retryAfter = "retryAfterMs" in refused ? { retryAfterMs: refused.retryAfterMs } : {};
  const errors =
    refused.code === "out_of_range" ? { errors: [{ path: refused.field, message: refused.message }] } : {};
  const { next } = refusalText(refused, isoTime);
  return problemResponse(code, refusalDetail(refused), {
    extra: { ...numbers, next },
    ...retryAfter,
    ...errors,
  });
}

/**
 * Names the feature in a refusal message. A request that omits its feature gets the default, so the caller may not know
 * which was checked.
 */
const featureOf = ({ feature }: { feature?: string }): string =>
  feature === undefined ? "this feature" : `the feature "${feature}"`;

const requestOf = (refused: { feature?: string; requestedUnits: number }): string =>
  `${formatAmount(refused.requestedUnits, "units")} of ${featureOf(refused)}`;

export function refusalDetail(refused: Refusal): string {
  if (
    "freeUnits" in refused &&
    (refused.cap ?? refused.prepaidUnits ?? refused.setAsideUnits ?? refused.parentJobId) !== undefined
  )
    return refusalText(refused, String).detail;
  switch (refused.code) {
    case "limit_reached":
      return (
        `The request for ${requestOf(refused)} exceeds the remaining quota: ` +
        `${refused.usedUnits} used and ${refused.heldUnits} held of ${refused.limitUnits}.`
      );
    case "held_by_running_jobs":
      return (
        `The request for ${requestOf(refused)} can succeed once running jobs ` +
        `release part of the ${refused.heldUnits} units they hold.`
      );
    case "limit_unknown":
      return "The account's limit could not be fetched, and no recent value is cached. Try again later.";
    case "no_plan":
      return (
        `This customer has no plan and no limit for ${featureOf(refused)}. ` +
        "Pass `plan` when you create a customer, or set it with PUT /customers/{externalId}."
      );
    case "rate_limited":
      return refused.limitPerMinute === 0
        ? "An operator has paused new jobs for this account."
        : `This account can start at most ${refused.limitPerMinute} jobs per minute.`;
    case "too_many_running_jobs":
    case "payment_overdue":
      return refusalText(refused, isoTime).detail;
    case "cycle_ended":
      return `The billing cycle ${refused.cycle} has ended, so its jobs cannot be extended, and events dated in it cannot be enforced.`;
    case "out_of_range":
      return `${refused.field}: ${refused.message}`;
    case "key_conflict":
      return refused.message;
    default:
      return unreachable(refused);
  }
}

export function settlementWarnings({
  overCapUnits,
}: Job): { code: "over_hold"; message: string }[] | undefined {
  if (overCapUnits === 0) return undefined;
  const message = `A job bills at most its hold, so ${formatAmount(overCapUnits, "units")} went unbilled. Extend the hold before you settle.`;
  return [{ code: "over_hold", message }];
}

type JobError =
  | { kind: "not_found" }
  | { kind: "lease_lost"; job: Job }
  | { kind: "not_running"; job: Job }
  | {
      kind: "step_conflict";
      job: Job;
      expectedStep: number;
      recordedUnits?: number;
      requestedUnits?: number;
    };

/** Builds the response for a job that does not exist, has ended, was taken over, or expects another step. */
export function jobErrorResponse(error: JobError): PlainResponse {
  switch (error.kind) {
    case "not_found":
      return problemResponse("not_found", "Job not found in this account.");
    case "lease_lost":
      return problemResponse(
        "lease_lost",
        error.job.status === "running"
          ? "Another worker has taken over the job. Stop working on it."
          : `The lease expired and the job was settled as ${error.job.status}. Stop working on it.`,
        { extra: { job: error.job } },
      );
    case "not_running":
      return problemResponse(
        "not_running",
        // A running job gets this error only from a request to kill its step runner, if the job has none. That
        // happens when an external worker runs the job, or the runner was already killed.
        error.job.status === "running"
          ? "This job has no active step runner."
          : error.job.replacedByAttempt === undefined
            ? `The job has ended as ${error.job.status}.`
            : `Attempt ${error.job.replacedByAttempt} has replaced the job. Stop working on it.`,
        { extra: { job: error.job } },
      );
    case "step_conflict": {
      const { kind, ...extra } = error;
      const repeat =
        error.recordedUnits === undefined
          ? ""
          : `Step ${error.job.step} was already sent with ${error.recordedUnits} units, not ${error.requestedUnits}. `;
      return problemResponse(kind, `${repeat}The next step of this job is ${error.expectedStep}.`, { extra });
    }
    default:
      return unreachable(error);
  }
}
