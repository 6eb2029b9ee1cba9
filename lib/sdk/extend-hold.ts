import type { Job } from "./api.generated.ts";
import type { Call, RequestOptions } from "./api.ts";
import { type HoldfastApiError, HoldfastJobError, isApiError } from "./errors.ts";
import { sdkHoldWaits, WAIT_MS_DEFAULT } from "./metering/hold-waits.ts";

/**
 * How many times to try extending a hold. After a refusal the job asks for only the remaining quota, but other jobs can
 * take that first.
 */
const EXTEND_ATTEMPTS = 3;

export interface ExtendOptions {
  /** Whether usage above the hold extends it when quota remains. Default: true. */
  readonly extend?: boolean;
  /** How long an extension waits while other jobs hold the quota. Default: 30 seconds. */
  readonly maxWaitMs?: number;
}

interface Extender extends Pick<ExtendOptions, "maxWaitMs"> {
  readonly call: Call;
  /** Called for each request, because its time for retries depends on the lease. */
  readonly request: () => RequestOptions & { jobId: string; fence: number };
  readonly onError: (error: unknown) => void;
  readonly signal: AbortSignal | undefined;
}

/**
 * Grows a job's hold as far toward `totalUnits` as the limit allows, and returns the job. It throws no refusal: the next
 * charge or the settlement records usage above the hold as over-cap, or reports that the job is lost.
 */
export async function extendHoldTo(
  job: Job,
  totalUnits: number,
  { call, request, onError, signal, maxWaitMs = WAIT_MS_DEFAULT }: Extender,
): Promise<Job> {
  const { heldUnits, parentJobId } = job;
  let units = totalUnits - heldUnits;
  if (units <= 0 || job.children !== undefined) return job;
  const add = (added: number): Promise<{ job: Job } | HoldfastApiError> =>
    // Only the server knows of children that were started by this job's id.
    call("extendHold", { ...request(), units: added, heldUnits, unlessParent: true }).catch(
      (error: unknown) => {
        if (isApiError(error)) return error;
        throw error;
      },
    );
  const attempt = async (willRetry: boolean): ReturnType<typeof add> => {
    const whole = await add(units);
    if (!willRetry || !isApiError(whole, "limit_reached")) return whole;
    // Not everything fits. One unit more than is available shows whether other jobs hold a part that would.
    return whole.problem.freeUnits + 1 < units ? await add(whole.problem.freeUnits + 1) : whole;
  };
  let result = await sdkHoldWaits.admit(
    { customer: request().customer, parentJobId },
    {
      maxWaitMs,
      attempt,
      isHeld: (each) => isApiError(each, "held_by_running_jobs"),
      isAbandoned: () => signal?.aborted ?? false,
    },
  );
  for (let count = 1; count < EXTEND_ATTEMPTS; count++) {
    if (!isApiError(result, "limit_reached", "held_by_running_jobs") || result.problem.freeUnits === 0) break;
    units = Math.min(units, result.problem.freeUnits);
    result = await add(units);
  }
  if ("job" in result) return result.job;
  if (result.status >= 500 || result.status === 429) onError(result);
  return job;
}

/** Tells `onError` of usage that a settlement could not bill. */
export function reportOverCap(job: Job, onError: (error: unknown) => void): void {
  const { id, usedUnits, overCapUnits } = job;
  if (overCapUnits === 0) return;
  const message = `Job ${id} used more than it could hold: ${usedUnits} units were billed, and ${overCapUnits} were not.`;
  onError(new HoldfastJobError("capped", message, job));
}
