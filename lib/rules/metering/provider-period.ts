import { DAY_MS } from "../../shared/durations.ts";
import { cycleAt, type CycleRestart, CYCLES_PER_MONTH_MAX, cyclesOfMonth } from "../billing/cycle.ts";
import type { ProviderPeriod } from "../billing/provider.ts";
import { CYCLE_MISMATCH_MS_MAX } from "./report-state.ts";

const MONTHS_BETWEEN_LEAP_DAYS = 48;

/**
 * How to make the cycles end with the provider's periods. "restart" starts a cycle where the period began. If another
 * cycle has started since then, "shorten" ends that one with the period, because its name is already on budgets and entries.
 */
export interface CycleAlignment {
  readonly kind: "restart" | "shorten";
  readonly anchorMs: number;
}

/** Returns null if the cycles already match the period, or cannot follow it. */
export function alignmentFor(
  schedule: { readonly cycleAnchorMs: number; readonly cycleRestarts?: readonly CycleRestart[] },
  { startMs, endMs }: Pick<ProviderPeriod, "startMs" | "endMs">,
  nowMs: number,
): CycleAlignment | null {
  const { cycleAnchorMs, cycleRestarts = [] } = schedule;
  const isCurrent = startMs <= nowMs + CYCLE_MISMATCH_MS_MAX && nowMs < endMs;
  if (!isCurrent || cycleRestarts.some(({ atMs }) => atMs >= startMs)) return null;
  if (startMs === cycleAt(schedule, startMs).startMs) return null;
  // A period that starts on April 30 can be anchored on the 30th or the 31st, and its end shows which. A period that is
  // not a month long, such as a trial, fits neither.
  const anchorMs = [startMs, endMs].find((candidateMs) => {
    const month = cycleAt(candidateMs, startMs);
    return month.startMs === startMs && Math.abs(month.endMs - endMs) < CYCLE_MISMATCH_MS_MAX;
  });
  if (anchorMs === undefined || staysWithinADay(cycleAnchorMs, anchorMs)) return null;

  const open = cycleAt(schedule, nowMs);
  const isLate = open.startMs > startMs;
  const restart: CycleRestart = isLate
    ? { atMs: open.startMs, anchorMs: cycleAnchorMs, isAtBorder: true }
    : { atMs: startMs, anchorMs: cycleAnchorMs };
  const aligned = { cycleAnchorMs: anchorMs, cycleRestarts: [...cycleRestarts, restart] };
  // Each cycle has its own allowance, so this also bounds what a customer gains by switching plans back and forth.
  if (cyclesOfMonth(aligned, cycleAt(null, restart.atMs).name).length > CYCLES_PER_MONTH_MAX) return null;
  return { kind: isLate ? "shorten" : "restart", anchorMs };
}

/**
 * Whether every period starts within a day after a cycle, as a late renewal does. Short months can break that: with
 * cycles from the 30th at 20:00 and periods from the 31st at 09:00, two cycles end in the period from November 30.
 */
function staysWithinADay(cycleAnchorMs: number, periodAnchorMs: number): boolean {
  let startMs = periodAnchorMs;
  for (let month = 0; month < MONTHS_BETWEEN_LEAP_DAYS; month += 1) {
    if (startMs - cycleAt(cycleAnchorMs, startMs).startMs > DAY_MS) return false;
    startMs = cycleAt(periodAnchorMs, startMs).endMs;
  }
  return true;
}
