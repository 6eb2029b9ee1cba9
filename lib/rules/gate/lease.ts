import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";
import type { Job } from "./types.ts";

/** The range of leases that a job can request. The default is two minutes. */
export const LEASE_MS_MIN = 10 * SECOND_MS;
export const LEASE_MS_MAX = 2 * MINUTE_MS;
export const LEASE_MS_DEFAULT = 2 * MINUTE_MS;

/**
 * A job's maximum duration, even with heartbeats. A job keeps its hold past the end of its cycle, so without this limit
 * a customer could hold the unused units of many cycles and spend them all in one. No regular cycle is shorter than 28
 * days, so only holds from the previous cycle can still be running.
 */
export const JOB_MS_MAX = 28 * DAY_MS;

/** How long a job can be kept running without heartbeats. The default applies to job keys. */
export const KEEP_MS_DEFAULT = HOUR_MS;
export const KEEP_MS_MAX = DAY_MS;

/** Returns when a job's lease ends if it is renewed now. */
export function renewedLeaseEndMs(
  job: Pick<Job, "leaseMs" | "startedAtMs" | "parentStart" | "keptUntilMs">,
  nowMs: number,
): number {
  const keptUntilMs = Math.min(job.keptUntilMs ?? 0, nowMs + KEEP_MS_MAX);
  return Math.min(Math.max(nowMs + job.leaseMs, keptUntilMs), termsStartMs(job) + JOB_MS_MAX);
}

/** Returns the time at which a job's terms were fixed: its own start, or for a child, its parent's start. */
export function termsStartMs(job: Pick<Job, "startedAtMs" | "parentStart">): number {
  return job.parentStart?.atMs ?? job.startedAtMs;
}

/**
 * Returns the latest time at which a valid lease can end. A later end means that the clock ran ahead and has since been
 * set back. The extra minute tolerates small clock corrections.
 */
export function lastLeaseEndMs(nowMs: number): number {
  return nowMs + LEASE_MS_MAX + MINUTE_MS;
}

/**
 * Whether a lease has expired, even if the job has not been swept. The instant `leaseExpiresAtMs` already counts as
 * expired.
 */
export function leaseHasEnded(job: { readonly leaseExpiresAtMs: number }, nowMs: number): boolean {
  return nowMs >= job.leaseExpiresAtMs;
}
