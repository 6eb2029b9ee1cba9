import { FEATURE_CLICKS } from "../../../lib/rules/billing/features.ts";
import { planLimitOf, prepaidUnitsLeft } from "../../../lib/rules/dashboard/blocks.ts";
import type { PortalUsage } from "../../../lib/server/api/subscriptions/portal-routes.ts";
import { getOwnProperty } from "../../../lib/shared/own-value.ts";
import { formatAmount, unitName } from "../../../lib/shared/unit-text.ts";

const LIST = new Intl.ListFormat("en-GB");

/** Says that the limits of a change apply before it starts. Empty without limits. */
export function memberLimitsText(limits: readonly { name: string; limit: number | null }[] = []): string {
  const amounts = limits.flatMap(({ name, limit }) =>
    limit === null ? [] : formatAmount(limit, unitName(name)),
  );
  return amounts.length === 0 ? "" : `From today, you can have at most ${LIST.format(amounts)}.`;
}

/**
 * Lists what a change ends, and what continues.
 * @param nextLimits the limits of the offered plan, or null for a cancellation
 */
export function consequencesOf(
  { features, autoTopUp, members }: Pick<PortalUsage, "features" | "autoTopUp" | "members">,
  nextLimits: Readonly<Record<string, number | null>> | null,
): string[] {
  const isDropped = (feature: string): boolean => {
    const limit = getOwnProperty(nextLimits ?? {}, feature);
    return limit === undefined || limit === 0;
  };
  // A plan that omits clicks leaves them unlimited.
  const ending = features.filter(
    (each) => each.feature !== FEATURE_CLICKS && planLimitOf(each) !== 0 && isDropped(each.feature),
  );
  const prepaid = (nextLimits ? ending : features).filter((each) => prepaidUnitsLeft(each) > 0);
  const names = (list: typeof features): string => LIST.format(list.map(({ name }) => unitName(name)));
  return [
    ending.length > 0 &&
      (nextLimits
        ? `This plan has no ${names(ending)}, so you lose those of your current plan.`
        : `The ${names(ending)} of this plan end with it.`),
    ...(nextLimits ? [] : (members ?? [])).map(
      ({ name, count }) =>
        count > 0 &&
        `Without this plan, there may be no room for your ${formatAmount(count, unitName(name))}.`,
    ),
    prepaid.length > 0 && `You keep your prepaid ${names(prepaid)}.`,
    !nextLimits &&
      autoTopUp !== undefined &&
      autoTopUp.status !== "stopped" &&
      "Automatic top-up runs until the subscription ends, and then stops.",
  ].flatMap((text) => text || []);
}
