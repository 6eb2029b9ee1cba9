import { type AdmissionRequest, describeRequestDifferences, fingerprintOf } from "./request.ts";
import type { Job, Refusal } from "./types.ts";

/*
 * A key names one piece of work. Without `attempt`, it has one job. With it, each higher attempt can start another, until
 * one of them has completed. Only the key's latest job can run, so at most one completes.
 */

/** A job without an attempt counts as the lowest, so that a worker can start to send one while messages are queued. */
const attemptOf = ({ attempt = -1 }: Pick<Job, "attempt">): number => attempt;

/** Whether a request asks for a new job, although its key already has `latest`. */
export function startsNextAttempt(latest: Job, request: Pick<AdmissionRequest, "attempt">): boolean {
  return attemptOf(request) > attemptOf(latest) && latest.status !== "completed";
}

/** Returns why a request cannot use a key whose latest job is `latest`, or null. */
export function findKeyConflict(latest: Job, request: AdmissionRequest): Refusal | null {
  const conflict = (reason: string): Refusal => ({
    code: "key_conflict",
    message: `The key ${JSON.stringify(request.key)} ${reason}.`,
  });
  const differs = (how: string): Refusal =>
    conflict(`was already used for a job with different parameters: ${how}`);
  const { attempt = latest.attempt } = request;
  if (attempt === latest.attempt)
    return latest.fingerprint === fingerprintOf(request)
      ? null
      : differs(describeRequestDifferences(latest.fingerprint, request));
  // An attempt can hold another amount. Another feature or kind is other work, which must not count as completed.
  const field = (["feature", "kind"] as const).find((name) => latest[name] !== request[name]);
  if (field !== undefined)
    return differs(`${field} was ${JSON.stringify(latest[field])} and is ${JSON.stringify(request[field])}`);
  return attemptOf(request) > attemptOf(latest) || latest.status === "completed"
    ? null
    : conflict(`has reached attempt ${latest.attempt}, so attempt ${attempt} cannot start`);
}
