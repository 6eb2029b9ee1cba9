import { refusalText, type RefusalText } from "../../lib/rules/gate/refusal-text.ts";
import { formatInstant } from "../components/format.ts";
import { largestUnitsOf } from "./plan/plans.ts";
import type { KindePlan } from "../../lib/providers/kinde/plans.ts";

/** A refusal for a customer, who is told of a larger plan where there is one. */
export function refusalWords(
  refusal: Parameters<typeof refusalText>[0],
  plans: readonly KindePlan[],
): RefusalText {
  return refusalText(
    refusal,
    formatInstant,
    largestUnitsOf(plans, "feature" in refusal ? refusal.feature : undefined),
  );
}
