import { MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";

/** The part of a cycle during which a customer was linked to one Stripe customer. */
export interface StripeReportingPeriod {
  readonly startMs: number;
  readonly endMs: number;
  readonly cycleEndMs: number;
}

/**
 * How long after a cycle ends new usage (10 minutes) and retries (50 minutes) may still be sent. Both fit in the hour
 * during which Stripe, by default, keeps the cycle's invoice as a draft.
 */
export const NEW_DELTAS_MS = 10 * MINUTE_MS;
const RETRIES_MS = 50 * MINUTE_MS;

export const newDeltaDeadlineMs = ({ cycleEndMs }: StripeReportingPeriod): number =>
  cycleEndMs + NEW_DELTAS_MS;
export const retryDeadlineMs = ({ cycleEndMs }: StripeReportingPeriod): number => cycleEndMs + RETRIES_MS;

const floorTo = (ms: number, stepMs: number): number => Math.floor(ms / stepMs) * stepMs;
const ceilTo = (ms: number, stepMs: number): number => Math.ceil(ms / stepMs) * stepMs;

function wholeMinutes({ startMs, endMs }: StripeReportingPeriod): { fromMs: number; untilMs: number } {
  return { fromMs: ceilTo(startMs, MINUTE_MS), untilMs: floorTo(endMs, MINUTE_MS) };
}

/**
 * Returns the timestamp for a meter event: the current time, clamped to the whole minutes inside `span`. Stripe sums
 * usage by whole minutes, so one minute cannot be split between two billing cycles.
 */
export function meterEventTimestampMs(span: StripeReportingPeriod, nowMs: number): number {
  const { fromMs, untilMs } = wholeMinutes(span);
  if (fromMs >= untilMs) return floorTo(Math.max(span.startMs, span.endMs - 1), SECOND_MS);
  return Math.min(Math.max(floorTo(nowMs, SECOND_MS), fromMs), untilMs - SECOND_MS);
}

/**
 * Returns the range of whole minutes that contains all meter events sent for `span`. Unlinking the customer from Stripe
 * shortens the span, and the range still covers the events that were timestamped before that.
 */
export function summaryRange(span: StripeReportingPeriod): { startMs: number; endMs: number } {
  const { fromMs, untilMs } = wholeMinutes(span);
  return {
    startMs: fromMs < untilMs ? fromMs : floorTo(span.startMs, MINUTE_MS),
    endMs: Math.min(Math.max(fromMs, untilMs) + MINUTE_MS, ceilTo(span.cycleEndMs, MINUTE_MS)),
  };
}
