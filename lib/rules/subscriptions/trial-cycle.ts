import { DAY_MS } from "../../shared/durations.ts";
import { type Cycle, cycleAt } from "../billing/cycle.ts";

/** A delay of 30 days counts as a whole month, also if that month has 31. */
const MONTH_SLACK_MS = 3 * DAY_MS;

export interface TrialPeriod {
  readonly anchorMs: number;
  readonly trialEndMs: number;
  /** The subscription has been paid for, so the seller has only put off its renewal. */
  readonly isPaidFor: boolean;
}

/**
 * Returns when the open cycle ends while Stripe shows its subscription as `trialing`. A first trial is one cycle. If a
 * renewal is put off, each whole month of delay is a cycle of its own, and the rest lengthens the open one.
 */
export function trialCycleEndMs(
  { anchorMs, trialEndMs, isPaidFor }: TrialPeriod,
  open: Cycle,
  nowMs: number,
): number {
  const earliestMs = isPaidFor ? Math.max(nowMs, open.endMs - MONTH_SLACK_MS) : Infinity;
  return cycleAt(anchorMs, Math.min(earliestMs, trialEndMs - 1)).endMs;
}
