import { limitStateOf } from "../../../lib/rules/gate/limit-state.ts";
import { type Display, formatFigure } from "../../../lib/shared/unit-text.ts";

/** Formats limits consistently on all screens, following the values of the API's `limitState`. */

/** The part of a limit that formatting needs. Null if the limit was never read, or is too old. */
type Limit = { readonly limitUnits: number | null } | null;

/** Formats a limit that has a separate label: "10,000", "unlimited" or "unknown". */
export function formatLimitValue(limit: Limit, display: Display | undefined): string {
  const units = limit?.limitUnits ?? null;
  if (units !== null) return formatFigure(units, display);
  return limitStateOf(limit) === "unlimited" ? "unlimited" : "unknown";
}
