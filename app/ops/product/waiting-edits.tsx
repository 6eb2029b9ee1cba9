"use client";

import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import type { LocalPlan } from "../../../convex/model/catalog/plans.ts";
import { describeDifference } from "../../../lib/rules/dashboard/edit-text.ts";
import type { UnitName } from "../../../lib/rules/dashboard/price-sentence.ts";
import { differences } from "../../../lib/rules/pricing/edit.ts";
import { useFeatureUnit } from "../../components/billing/use-features.ts";
import { usePeriodQuery } from "../../components/queries/use-period-query.ts";
import { formatCount, formatDate } from "../../components/ui/format.ts";
import { Notice } from "../../components/ui/notice.tsx";
import { describeIncludedUnits, limitTexts, priceTexts } from "./plan-terms.tsx";

/**
 * Describes an edit, such as "from $20.00 a month to $30.00 a month". It is empty if nothing changes.
 * @param keepsPrices true for a Stripe subscriber, whose fee and prices no edit changes
 */
export function describePlanChange(
  before: LocalPlan,
  after: LocalPlan,
  unitOf: UnitName,
  keepsPrices: boolean,
): string {
  const textsOf = (plan: LocalPlan): string[] => [
    ...(keepsPrices ? [] : priceTexts(plan, unitOf)),
    ...describeIncludedUnits(plan, unitOf).map((text) => `${text} included`),
    ...limitTexts(plan, unitOf),
  ];
  const only = (one: LocalPlan, other: LocalPlan): string =>
    textsOf(one)
      .filter((text) => !textsOf(other).includes(text))
      .join(", ");
  const [was, is] = [only(before, after), only(after, before)];
  if (was || is) return was && is ? `from ${was} to ${is}` : was ? `to drop ${was}` : `to add ${is}`;
  const others = differences(before, after).filter(
    ({ field }) => !["fee", "prices", "currency"].includes(field),
  );
  const tiers = keepsPrices ? [] : differences({ prices: before.prices }, { prices: after.prices });
  return [...tiers, ...others].map((each) => describeDifference(each, unitOf)).join(", ");
}

/** Says which customers do not have the plan's listed terms yet, what they have instead, and until when. */
export function WaitingEdits({ plan }: { plan: LocalPlan }): ReactNode {
  const unitOf = useFeatureUnit();
  const edits = usePeriodQuery(api.dashboard.plan.waitingEdits, { key: plan.key }, (all) =>
    Math.min(...all.map(({ firstAtMs }) => firstAtMs)),
  );
  return edits?.map(({ inForce, customers, subscribers, hasMore, firstAtMs, lastAtMs }) => {
    const change = describePlanChange(inForce, plan, unitOf, subscribers === customers && !hasMore);
    const [first, last] = [formatDate(firstAtMs), formatDate(lastAtMs)];
    const count = describePlanChange(inForce, plan, unitOf, true) ? customers : customers - subscribers;
    const when = first === last ? `on ${first}` : `between ${first} and ${last}`;
    return (
      <Notice
        key={JSON.stringify(inForce)}
        tone="info"
        title={change ? `${plan.name} changes ${change}` : `${plan.name} has new prices`}
      >
        {count > 0 &&
          `For ${hasMore ? "at least " : ""}${formatCount(count, "customer")}, this starts ${when}. `}
        {count === 0 && hasMore && `Some customers may get this as late as ${last}. `}
        New customers get the terms below now.
        {subscribers > 0 &&
          ` ${formatCount(subscribers, "Stripe subscriber keeps its", "Stripe subscribers keep their")} fee and prices.`}
      </Notice>
    );
  });
}
