// Numeric helpers for load runs and benchmarks.

/**
 * Returns a nearest-rank quantile, such as the p99 for a `share` of 0.99, or null if there are no values.
 * @param share above 0, at most 1
 */
export function quantile(values: readonly number[], share: number): number | null {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? null;
}

/**
 * @param values at least one
 */
export function median(values: readonly number[]): number {
  return quantile(values, 0.5) ?? Number.NaN;
}

/** Rounds a number to `digits` decimal places, for display. */
export function rounded(value: number, digits: number = 1): number {
  return Number(value.toFixed(digits));
}

/** Splits `total` into `parts` whole numbers that add up to it and differ by at most one. */
export function splitEvenly(total: number, parts: number): number[] {
  const share = Math.floor(total / parts);
  const larger = total - share * parts;
  return Array.from({ length: parts }, (_, index) => share + (index < larger ? 1 : 0));
}
