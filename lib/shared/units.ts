import { assert, AssertionError } from "./assert.ts";

/** The largest safe integer in JavaScript: 2^53 - 1. */
export const UNITS_MAX = Number.MAX_SAFE_INTEGER;

/** The error for an amount outside its allowed range. Amounts are rejected, never rounded or clamped. */
export interface OutOfRange {
  readonly code: "out_of_range";
  readonly field: string;
  readonly minimum: number;
  readonly maximum: number;
  readonly message: string;
}

export interface UnitsRange {
  /** The smallest accepted value. Default: 0. */
  readonly minimum?: number;
  /** The largest accepted value. Default: 2^53 - 1. */
  readonly maximum?: number;
}

/**
 * Validates an untrusted amount. Returns null for an integer within the range, and otherwise an error that names the
 * field and the range. Fractions, NaN, infinities, strings and values above 2^53 - 1 are all out of range.
 */
export function checkUnits(field: string, value: unknown, range: UnitsRange = {}): OutOfRange | null {
  const minimum = range.minimum ?? 0;
  const maximum = range.maximum ?? UNITS_MAX;
  if (Number.isSafeInteger(value) && (value as number) >= minimum && (value as number) <= maximum)
    return null;
  const message = `${field} must be a whole number from ${minimum} to ${maximum}`;
  return { code: "out_of_range", field, minimum, maximum, message };
}

/** Checks an internally computed amount before it is stored. Throws `AssertionError`, because an invalid one is a bug. */
export function assertUnits(field: string, units: number): number {
  assert(Number.isSafeInteger(units) && units >= 0, `${field} is not an amount of units: ${units}`);
  return units;
}

/** Checks that `parts` are amounts of units, and add up to `units`. Throws `AssertionError` otherwise. */
export function assertSplit(what: string, units: number, parts: readonly number[]): void {
  const areAmounts = parts.every((part) => Number.isSafeInteger(part) && part >= 0);
  if (!areAmounts || parts.reduce((sum, part) => sum + part, 0) !== units)
    throw new AssertionError(`${what} splits ${units} units into ${parts.join(", ")}`);
}

/** The sum of two amounts. Throws `AssertionError` if it exceeds 2^53 - 1. */
export function addUnits(a: number, b: number): number {
  return assertUnits(`${a} + ${b}`, a + b);
}
