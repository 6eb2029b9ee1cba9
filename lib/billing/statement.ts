import { DAY_MS } from "../shared/durations.ts";
import { UNITS_MAX } from "../shared/units.ts";
import { sum } from "./money.ts";

/** The further units expected by `untilMs`, at the average rate since `fromMs`. */
export function expectedUnits(
  usedUnits: number,
  { fromMs, untilMs }: { fromMs: number; untilMs: number },
  nowMs: number,
): number {
  if (nowMs >= untilMs || usedUnits <= 0) return 0;
  // Otherwise one click in the first minute would project to 43,000.
  const elapsedMs = Math.max(DAY_MS, nowMs - fromMs);
  return Math.min(UNITS_MAX - usedUnits, Math.round((usedUnits * (untilMs - nowMs)) / elapsedMs));
}

interface Amounts {
  readonly currency: string | null;
  readonly amount: string | null;
  readonly projectedAmount: string | null;
}

/** A total needs a price on every line, in one currency: a partial sum would understate the invoice. */
export function totalOf(lines: readonly Amounts[]): Amounts {
  const [currency = null, ...others] = new Set(lines.map((line) => line.currency));
  if (currency === null || others.length > 0) return { currency: null, amount: null, projectedAmount: null };
  return {
    currency,
    amount: sum(lines.flatMap(({ amount }) => amount ?? [])),
    projectedAmount: sum(lines.flatMap(({ projectedAmount }) => projectedAmount ?? [])),
  };
}
