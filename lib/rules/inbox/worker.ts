import { isDue } from "../../shared/due.ts";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";
import type { EventOutcome } from "./handlers.ts";

/** The maximum number of due events that a worker claims at once. The oldest events are claimed first. */
export const CLAIM_BATCH_MAX = 25;
/** How long a worker holds an event. Applying one takes a single transaction, so this leaves a wide margin. */
export const LEASE_MS = 30 * SECOND_MS;
/** The delays after the first five failed attempts. After the sixth, the event becomes a dead letter. */
export const RETRY_WAITS_MS = [
  5 * SECOND_MS,
  30 * SECOND_MS,
  2 * MINUTE_MS,
  10 * MINUTE_MS,
  HOUR_MS,
] as const;
export const ATTEMPTS_MAX = RETRY_WAITS_MS.length + 1;
/**
 * A duplicate delivery triggers an immediate retry only up to this many failures. Otherwise a burst of duplicates would
 * use up all attempts.
 */
const EARLY_RETRY_ATTEMPTS_MAX = 2;
const STOPPED = "the worker stopped before recording the result of the attempt";

export type EventStatus =
  /** Newly stored or replayed, and due now. */
  | "received"
  /** Claimed by a worker. It is due again when the lease expires. */
  | "processing"
  | "applied"
  | "ignored"
  /** Due again at `nextAttemptAtMs`. */
  | "failed"
  /** A dead letter: it is out of attempts, or a retry cannot succeed. Only a replay makes it due. */
  | "dead"
  /** Delivered too long before or after its event time. Only an operator's replay makes it due. */
  | "quarantined";

/** The processing state of a stored event. Its identity and body never change, and are stored separately. */
export interface EventProgress {
  readonly status: EventStatus;
  /**
   * The number of attempts since the event was received or replayed. An attempt is counted when it starts, so it counts
   * even if it crashes the worker.
   */
  readonly attempts: number;
  /** The number of the last claim. It is never reset, so a worker with an older claim is always rejected. */
  readonly fence: number;
  /** When the event is next due, or null if it is not. For a claimed event, this is the end of its lease. */
  readonly nextAttemptAtMs: number | null;
  /** How many times the event was received, including the first. */
  readonly seenCount: number;
  /** The note of an applied event, or the reason that an event was ignored, quarantined or malformed. */
  readonly result: string | null;
  readonly error: string | null;
  /** When the event was first applied. A replay does not change it. */
  readonly appliedAtMs: number | null;
}

export function newEventProgress(
  status: "received" | "quarantined" | "dead",
  reason: string | null,
  nowMs: number,
): EventProgress {
  return {
    status,
    attempts: 0,
    fence: 0,
    nextAttemptAtMs: status === "received" ? nowMs : null,
    seenCount: 1,
    result: reason,
    error: null,
    appliedAtMs: null,
  };
}

export type EventClaimResult =
  | { readonly kind: "claimed"; readonly progress: EventProgress; readonly fence: number }
  /** The worker died during the sixth and last attempt. */
  | { readonly kind: "dead"; readonly progress: EventProgress }
  | { readonly kind: "not_due" };

/** Claims an event for one worker if it is due. Due times and lease ends include their exact instant. */
export function decideEventClaim(event: EventProgress, nowMs: number): EventClaimResult {
  if (event.nextAttemptAtMs === null || !isDue(event.nextAttemptAtMs, nowMs)) return { kind: "not_due" };
  if (event.attempts >= ATTEMPTS_MAX) return { kind: "dead", progress: toDeadLetter(event, STOPPED) };
  const fence = event.fence + 1;
  const progress: EventProgress = {
    ...event,
    status: "processing",
    attempts: event.attempts + 1,
    fence,
    nextAttemptAtMs: nowMs + LEASE_MS,
    error: event.status === "processing" ? STOPPED : event.error,
  };
  return { kind: "claimed", progress, fence };
}

/**
 * Ranks a due event by how likely it is to crash a worker. The rank is the event's number of attempts if the last
 * worker died while holding it, and 0 otherwise. An event with a rank above 0 is claimed alone and after the other
 * events, with the highest rank last.
 */
export function crashRiskRank({ status, attempts }: Pick<EventProgress, "status" | "attempts">): number {
  return status === "processing" ? attempts : 0;
}

/**
 * Renews the lease of the claim `fence` for 30 seconds. Returns null if the lease has expired, or another worker has
 * claimed the event.
 */
export function renewEventLease(event: EventProgress, fence: number, nowMs: number): EventProgress | null {
  return holdsLease(event, fence, nowMs) ? { ...event, nextAttemptAtMs: nowMs + LEASE_MS } : null;
}

/**
 * Returns the event's state with its outcome. Returns null if the lease was lost, in which case the attempt must write
 * nothing. Call it in the transaction that writes the effects. An event that was applied once keeps the status
 * `applied`, even if its replay changes nothing.
 */
export function recordEventOutcome(
  event: EventProgress,
  fence: number,
  outcome: EventOutcome,
  nowMs: number,
): EventProgress | null {
  return holdsLease(event, fence, nowMs) ? withOutcome(event, outcome, nowMs) : null;
}

/** Returns the event's state after the effects of this outcome have been written. */
export function withOutcome(event: EventProgress, outcome: EventOutcome, nowMs: number): EventProgress {
  if (outcome.kind === "permanent") return toDeadLetter(event, outcome.message);
  const done = { ...event, nextAttemptAtMs: null, error: null };
  if (event.appliedAtMs !== null) return { ...done, status: "applied" };
  return outcome.kind === "ignored"
    ? { ...done, status: "ignored", result: outcome.reason }
    : { ...done, status: "applied", result: outcome.note, appliedAtMs: nowMs };
}

/** Returns the event's state after an attempt that threw. Returns null if the lease has expired or was lost. */
export function recordEventFailure(
  event: EventProgress,
  fence: number,
  error: string,
  nowMs: number,
): EventProgress | null {
  if (!holdsLease(event, fence, nowMs)) return null;
  const waitMs = RETRY_WAITS_MS[event.attempts - 1];
  if (waitMs === undefined) return toDeadLetter(event, error);
  return { ...event, status: "failed", nextAttemptAtMs: nowMs + waitMs, error };
}

/**
 * Returns the event's state after a duplicate delivery. If the event is waiting after its first or second failure, it
 * becomes due now, because a sender's retry suggests that the problem may be over. A duplicate never ends a lease.
 */
export function withDuplicate(event: EventProgress, nowMs: number): EventProgress {
  const seenCount = event.seenCount + 1;
  const retriesEarly = event.status === "failed" && event.attempts <= EARLY_RETRY_ATTEMPTS_MAX;
  if (!retriesEarly || event.nextAttemptAtMs === null) return { ...event, seenCount };
  return { ...event, seenCount, nextAttemptAtMs: Math.min(event.nextAttemptAtMs, nowMs) };
}

/**
 * What a replay does.
 * - `none`: the event's effects are already stored.
 * - `stripe_read`: the event was applied, and only names an object, which is read again.
 * - `outcome`: the event was never applied, so its new outcome tells.
 */
export const REPLAY_EFFECTS = ["none", "stripe_read", "outcome"] as const;
export type ReplayEffect = (typeof REPLAY_EFFECTS)[number];

export function replayEffectOf(event: {
  readonly appliedAtMs: number | null;
  readonly provider?: "stripe";
}): ReplayEffect {
  if (event.appliedAtMs === null) return "outcome";
  return event.provider === "stripe" ? "stripe_read" : "none";
}

export type EventReplayResult =
  | { readonly kind: "queued"; readonly progress: EventProgress }
  /** A worker is processing the event, so no replay is needed. */
  | { readonly kind: "running" }
  /** The event is quarantined, so only an operator can replay it. */
  | { readonly kind: "forbidden" };

/** Makes a stored event due again, with six new attempts. Its outcome is decided again, but its earlier effects remain. */
export function decideEventReplay(
  event: EventProgress,
  by: "customer" | "operator",
  nowMs: number,
): EventReplayResult {
  if (event.status === "quarantined" && by !== "operator") return { kind: "forbidden" };
  const isHeld = event.nextAttemptAtMs !== null && !isDue(event.nextAttemptAtMs, nowMs);
  if (event.status === "processing" && isHeld) return { kind: "running" };
  const progress: EventProgress = {
    ...event,
    status: "received",
    attempts: 0,
    nextAttemptAtMs: nowMs,
    error: null,
  };
  return { kind: "queued", progress };
}

/** Whether the attempt numbered `fence` may still write. */
export function holdsLease(event: EventProgress, fence: number, nowMs: number): boolean {
  const { status, nextAttemptAtMs } = event;
  return (
    status === "processing" && event.fence === fence && nextAttemptAtMs !== null && nowMs < nextAttemptAtMs
  );
}

function toDeadLetter(event: EventProgress, error: string): EventProgress {
  return { ...event, status: "dead", nextAttemptAtMs: null, error };
}
