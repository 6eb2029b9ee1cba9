import { featureOfRefusal, type RefusalText, refusalText } from "../../../lib/rules/gate/refusal-text.ts";
import { displayOf } from "../../../lib/shared/unit-text.ts";
import { useKindePlans } from "../billing/kinde-plans.tsx";
import { useFeatureUnit } from "../billing/use-features.ts";
import { formatInstant } from "../ui/format.ts";
import { highestPlanLimit } from "../billing/plans.ts";

export type DescribeRefusal = (refusal: Parameters<typeof refusalText>[0]) => RefusalText;

/** Returns a function that describes a refusal for a customer, and suggests an upgrade if a larger plan exists. */
export function useRefusalText(): DescribeRefusal {
  const [plans, unitOf] = [useKindePlans(), useFeatureUnit()];
  return (refusal) => {
    const feature = featureOfRefusal(refusal);
    return refusalText(refusal, formatInstant, highestPlanLimit(plans, feature), displayOf(unitOf(feature)));
  };
}
