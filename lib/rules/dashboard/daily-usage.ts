/* Customers' screens import this file, so it must not import the gate's validators. */

export interface DailyUsage {
  readonly usedUnits: number;
  readonly included: {
    readonly units: number;
    readonly today?: { readonly units: number; readonly usedUnits: number };
  } | null;
  readonly limitResetsAtMs?: number;
}

/**
 * Returns today's usage and limit if only daily units remain on the plan, and null otherwise. Showing the cycle's
 * numbers would mislead, because the cycle's limit grows with each day's usage: "2,900 of 3,000" looks nearly used up
 * even though none of today's 100 units has been used.
 */
export function dailyUsageAndLimit(
  limitUnits: number,
  { usedUnits, included, limitResetsAtMs }: DailyUsage,
): { usedUnits: number; limitUnits: number } | null {
  if (!included?.today?.units || included.units > 0) return null;
  const { today } = included;
  const leftUnits = limitUnits - usedUnits;
  // If the units left under the limit differ from today's remaining daily units, then `maxOverage` or the cycle's limit
  // decides when requests are refused, not the daily units.
  const isDaily = leftUnits > 0 ? leftUnits === today.units - today.usedUnits : limitResetsAtMs !== undefined;
  return isDaily ? { usedUnits: today.units - leftUnits, limitUnits: today.units } : null;
}
