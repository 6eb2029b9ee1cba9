import { DAY_MS, MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";

/** A job may ask for a lease in this range; two minutes when it does not ask. */
export const LEASE_MS_MIN = 10 * SECOND_MS;
export const LEASE_MS_MAX = 2 * MINUTE_MS;
export const LEASE_MS_DEFAULT = 2 * MINUTE_MS;

/**
 * A job lives this long at most, whatever signs of life there are. It keeps its hold over the end of its cycle; without an
 * end of its own, what many cycles left over could be held and spent in one. No cycle is shorter, so a cycle meets the
 * holds of the one before it and of no other.
 */
export const JOB_MS_MAX = 28 * DAY_MS;

/** When the lease of a job ends that is renewed at this instant. */
export function renewedLeaseEndMs(
  job: { readonly leaseMs: number; readonly startedAtMs: number },
  nowMs: number,
): number {
  return Math.min(nowMs + job.leaseMs, job.startedAtMs + JOB_MS_MAX);
}

/**
 * Up to when a lease can end that was given by now. One that ends later is not believed: the clock that gave it ran ahead
 * and was set back since. A minute is let pass, so that small corrections of the clock change nothing.
 */
export function lastLeaseEndMs(nowMs: number): number {
  return nowMs + LEASE_MS_MAX + MINUTE_MS;
}

/** A lease ends at its instant, swept or not: the instant itself is already after the lease. */
export function leaseHasEnded(job: { readonly leaseExpiresAtMs: number }, nowMs: number): boolean {
  return nowMs >= job.leaseExpiresAtMs;
}
