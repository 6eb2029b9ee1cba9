import { FEATURES } from "../features.ts";
import { checkInvariant } from "../violation.ts";
import { planOverageOf } from "./free-usage.ts";
import type { PlanRequest } from "./operations.ts";
import {
  amountToCents,
  applyPlanEdit,
  featurePriceOf,
  nextPlanVersion,
  type Plan,
  priceUnitsInCents,
} from "./plans.ts";
import type { TermsTimeline } from "./timeline.ts";

const SAMPLE_UNITS = [1, 300, 2_000];

/** Checks that an edit without `effective` that applied at once costs this customer nothing more. */
export function checkDefaultTime(timeline: TermsTimeline, request: PlanRequest): void {
  const { plan, own } = timeline.current;
  if (!request.isDefaultTime || request.effective || plan?.key !== request.key) return;
  const [before, seats] = [timeline.newest(plan.key)!, own.seats ?? 1];
  const edited = applyPlanEdit(plan, { before, after: nextPlanVersion(before, request) }, seats);
  const feeOf = ({ fee }: Plan): number => amountToCents(fee?.amount ?? null) * (fee?.perSeat ? seats : 1);
  const costOf = (each: Plan, feature: string, units: number): number => {
    const includedUnits = (each.included?.[feature] ?? 0) + seats * (each.includedPerSeat[feature] ?? 0);
    const billedUnits = Math.min(Math.max(0, units - includedUnits), planOverageOf(plan, feature));
    return priceUnitsInCents(featurePriceOf(each, feature) ?? 0, billedUnits, 0, billedUnits);
  };
  const costsMore = FEATURES.some((feature) =>
    SAMPLE_UNITS.some((units) => costOf(edited, feature, units) > costOf(plan, feature, units)),
  );
  checkInvariant(feeOf(edited) <= feeOf(plan) && !costsMore, "an edit that costs more waits by default", () =>
    JSON.stringify({ plan, edited }),
  );
}
