import { DAY_MS } from "../../shared/durations.ts";
import { cycleAt } from "../billing/cycle.ts";

/** A delay of 30 days counts as a whole month, also if that month has 31. */
const MONTH_SLACK_MS = 3 * DAY_MS;

/**
 * Returns when the open cycle ends while Stripe charges nothing, until `periodEndMs`. Each whole month after
 * `monthEndMs` is a cycle of its own, and the rest lengthens the open one. A trial is one cycle, so it passes `Infinity`.
 */
export function trialCycleEndMs(
  { anchorMs, periodEndMs }: { readonly anchorMs: number; readonly periodEndMs: number },
  monthEndMs: number,
  nowMs: number,
): number {
  const earliestMs = Math.max(nowMs, monthEndMs - MONTH_SLACK_MS);
  return cycleAt(anchorMs, Math.min(earliestMs, periodEndMs - 1)).endMs;
}
