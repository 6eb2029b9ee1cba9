import { displayOf, formatFigure, type Rounding, type Unit } from "../../../lib/shared/unit-text.ts";

/** Formats a feature's total over all customers, which is a string because it can exceed a safe integer. */
export function formatUsageTotal(units: string, unit: Unit, rounding: Rounding): string {
  const display = displayOf(unit);
  return display ? formatFigure(Number(units), display, rounding) : BigInt(units).toLocaleString("en-US");
}
