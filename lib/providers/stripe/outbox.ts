import { reportRetryDelayMs } from "../../rules/metering/report-state.ts";
import { isDue, WAIT_MS_MAX } from "../../shared/due.ts";
import { HOUR_MS, SECOND_MS } from "../../shared/durations.ts";
import {
  newDeltaDeadlineMs,
  retryDeadlineMs,
  type StripeReportingPeriod,
  meterEventTimestampMs,
} from "./span.ts";
import type { MeterDeliveryResult, MeterEvent, Outbox } from "./validators.ts";

/*
 * Reports a meter's usage to Stripe as numbered increments (deltas), one at a time, until they add up to the ledger's
 * total. A delta is stored before it is sent and never changes, so Stripe recognizes a retry by its identifier.
 */

/**
 * How long a delta may be retried. Stripe is only certain to remember an identifier for 24 hours, so a later retry
 * could be billed twice.
 */
const RETRY_WINDOW_MS = 23 * HOUR_MS;
/**
 * How long an attempt blocks the next one. It is longer than a request takes, so normally only one request for a delta
 * is in flight.
 */
const LEASE_MS = 30 * SECOND_MS;
/**
 * How many hourly checkpoints of the total that Stripe accepted are kept. With four, at least one is old enough to be
 * in Stripe's summary, however busy the meter is.
 */
const CHECKPOINTS_MAX = 4;

/** Where a meter's usage is sent, according to the current settings. */
export interface Destination {
  readonly meterId: string;
  readonly customerId: string;
  readonly eventName: string;
  readonly span: StripeReportingPeriod;
  readonly restoredAtMs: number;
}

export type OutboxStep = { readonly outbox: Outbox } & (
  | { readonly kind: "send"; readonly event: MeterEvent }
  | { readonly kind: "wait"; readonly untilMs: number }
  /** `late`: the meter has closed with a total that differs from the ledger. */
  | { readonly kind: "done" | "late" | "paused" }
);

export function newOutbox({ customerId, eventName, span, restoredAtMs }: Destination): Outbox {
  return {
    customerId,
    eventName,
    // If the reporting period began before the last database restore, the restore may have erased the record of usage
    // that was already sent. Setting `series` to 0 makes `predatesLastRestore` return true for this meter's record of
    // sent usage.
    series: span.startMs < restoredAtMs ? 0 : restoredAtMs,
    number: 0,
    acceptedUnits: 0,
    acceptedAtMs: 0,
    pending: null,
    failures: 0,
    notBeforeMs: 0,
    error: null,
    pause: null,
    checkpoints: [],
    revision: 0,
    reads: 0,
    reading: null,
    gapSinceMs: null,
    toleratedUnits: 0,
  };
}

export const predatesLastRestore = ({ series }: Outbox, { restoredAtMs }: Destination): boolean =>
  restoredAtMs > series;

/**
 * Pauses sending usage to Stripe. The totals that were read from Stripe earlier are discarded, because they predate the
 * pause.
 */
export function pauseOutbox(outbox: Outbox, reason: "restored" | "unconfirmed", nowMs: number): Outbox {
  const pause = { reason, atMs: nowMs };
  return { ...outbox, pause, reading: null, gapSinceMs: null, revision: outbox.revision + 1 };
}

/**
 * Decides whether to send a delta for a meter, wait or stop. The caller must store the returned outbox (the record of
 * usage sent to Stripe) before sending.
 */
export function decideOutboxStep(
  stored: Outbox,
  to: Destination,
  ledgerUnits: number,
  nowMs: number,
): OutboxStep {
  if (predatesLastRestore(stored, to)) {
    if (stored.pause?.reason === "restored") return { kind: "paused", outbox: stored };
    if (stored.pending === null && stored.pause === null && ledgerUnits === stored.acceptedUnits)
      return { kind: "done", outbox: stored };
    return { kind: "paused", outbox: pauseOutbox(stored, "restored", nowMs) };
  }
  if (stored.pause !== null) return { kind: "paused", outbox: stored };
  if (!isDue(stored.notBeforeMs, nowMs)) return { kind: "wait", untilMs: stored.notBeforeMs, outbox: stored };

  const { pending, acceptedUnits } = stored;
  const owedUnits = ledgerUnits - acceptedUnits;
  if (pending !== null) {
    const isExpired = nowMs >= Math.min(pending.createdAtMs + RETRY_WINDOW_MS, retryDeadlineMs(to.span));
    const mayHaveArrived = pending.rejections < pending.attempts;
    if (isExpired && mayHaveArrived)
      return { kind: "paused", outbox: pauseOutbox(stored, "unconfirmed", nowMs) };
    const isOutdated = owedUnits < pending.event.units || eventNameOf(stored, to) !== stored.eventName;
    if (mayHaveArrived || !(isExpired || isOutdated)) return attempt(stored, pending, nowMs);
  }

  // If a delta is still pending here, Stripe rejected every attempt to send it, so it is safe to replace.
  const outbox = { ...stored, pending: null, eventName: eventNameOf(stored, to) };
  if (owedUnits === 0) return { kind: "done", outbox: { ...outbox, failures: 0, error: null } };
  if (nowMs >= newDeltaDeadlineMs(to.span)) return { kind: "late", outbox };
  // Negative deltas are never sent. A refund is deducted from later usage. If there is too little later usage, the rest
  // is credited or reviewed when the meter closes.
  if (owedUnits < 0) return { kind: "wait", untilMs: newDeltaDeadlineMs(to.span), outbox };
  const number = outbox.number + 1;
  const event = {
    identifier: `${to.meterId}-${outbox.series.toString(36)}-${number}`,
    eventName: outbox.eventName,
    customerId: outbox.customerId,
    units: owedUnits,
    timestampMs: meterEventTimestampMs(to.span, nowMs),
  };
  return attempt({ ...outbox, number }, { event, createdAtMs: nowMs, attempts: 0, rejections: 0 }, nowMs);
}

/** Once Stripe has accepted usage for a meter, the meter keeps its event name, so that one summary covers all its usage. */
function eventNameOf(outbox: Outbox, to: Destination): string {
  return outbox.acceptedUnits === 0 ? to.eventName : outbox.eventName;
}

function attempt(outbox: Outbox, pending: NonNullable<Outbox["pending"]>, nowMs: number): OutboxStep {
  const attempted = { ...pending, attempts: pending.attempts + 1 };
  const leased = { ...outbox, pending: attempted, notBeforeMs: nowMs + LEASE_MS };
  return { kind: "send", event: pending.event, outbox: leased };
}

/**
 * Returns the outbox (the record of usage sent to Stripe) updated with Stripe's response to a meter event. The response
 * is ignored if that event has already been resolved.
 */
export function applyDeliveryResult(
  outbox: Outbox,
  span: StripeReportingPeriod,
  identifier: string,
  delivery: MeterDeliveryResult,
  nowMs: number,
): Outbox {
  const { pending } = outbox;
  if (pending?.event.identifier !== identifier || outbox.pause !== null) return outbox;
  if (delivery.kind === "accepted") return acceptPendingDelta(outbox, nowMs);
  const failures = outbox.failures + 1;
  // Shorten the backoff near the end of the cycle, because an ended cycle can be reported for only a few more minutes.
  const backoffMs = Math.min(reportRetryDelayMs(failures), Math.max(LEASE_MS, span.cycleEndMs - nowMs));
  const waitMs = Math.min(Math.max(backoffMs, delivery.retryAfterMs ?? 0), WAIT_MS_MAX);
  const rejections = pending.rejections + (delivery.kind === "rejected" ? 1 : 0);
  const retry = { failures, notBeforeMs: nowMs + waitMs, error: delivery.error };
  return { ...outbox, ...retry, pending: { ...pending, rejections } };
}

const RESOLVED = { pending: null, pause: null, failures: 0, notBeforeMs: 0, error: null } as const;

export function acceptPendingDelta(outbox: Outbox, nowMs: number): Outbox {
  if (outbox.pending === null) return outbox;
  const { units, timestampMs } = outbox.pending.event;
  const totalUnits = outbox.acceptedUnits + units;
  const untilMs = (Math.floor(timestampMs / HOUR_MS) + 1) * HOUR_MS;
  const earlier = outbox.checkpoints.filter((checkpoint) => checkpoint.untilMs < untilMs);
  const checkpoints = [...earlier, { untilMs, totalUnits, atMs: nowMs }].slice(-CHECKPOINTS_MAX);
  return { ...outbox, ...RESOLVED, acceptedUnits: totalUnits, acceptedAtMs: nowMs, checkpoints };
}

/**
 * Resumes sending usage to Stripe after a pause, starting from the meter total that an operator found at Stripe. After
 * a database restore, it also starts a new series of event identifiers.
 */
export function resumeOutbox(outbox: Outbox, to: Destination, totalUnits: number, nowMs: number): Outbox {
  return {
    ...outbox,
    ...RESOLVED,
    series: Math.max(outbox.series, to.restoredAtMs),
    acceptedUnits: totalUnits,
    acceptedAtMs: nowMs,
    checkpoints: [],
    revision: outbox.revision + 1,
    reading: null,
    toleratedUnits: 0,
  };
}
