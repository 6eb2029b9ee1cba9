import { hasExternalProvider, NO_PLAN_REASON } from "../../../lib/rules/billing/provider";
import { isFreePlan } from "../../../lib/rules/billing/prices";
import type { Stage } from "../../../lib/rules/dashboard/customer-filters";
import { dailyUsageAndLimit } from "../../../lib/rules/dashboard/daily-usage";
import {
  type CustomerStatus,
  type FeatureBalance,
  type LimitUsage,
  limitStatusOf,
  mostUsedLimit,
} from "../../../lib/rules/dashboard/limit-status";
import { sumUnits } from "../../../lib/rules/gate/audit";
import type { LimitRow } from "../../../lib/rules/gate/limit-cache";
import { isOnFirstTrial } from "../../lib/subscribers";
import { gatedFeatures } from "../catalog/features";
import { overdueOf } from "../gate/overdue";
import { type GateState, grantCountOf } from "../gate/state";
import { lacksProviderPlan } from "../pricing/missingPlan";
import { closedStatusOf } from "../records/customerIndex";
import { withExhaustion } from "../usage/exhaustion";
import { featureUsage } from "../usage/featureUsage";
import { allowsItems, quantitiesOverLimit } from "../usage/quantities";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { currentClickQuota } from "../links/clickLimit";

/** Reads how close a customer is to its limits, with the same code that the gate uses. */

interface CustomerStatusDetails {
  readonly status: CustomerStatus;
  readonly gauge: LimitUsage | null;
  readonly balances: readonly FeatureBalance[];
  /** The times at which a used or exhausted cap window ends, a grant expires, or a debt stops something. */
  readonly endsMs: readonly number[];
}

export async function readCustomerStatus(state: GateState): Promise<CustomerStatusDetails> {
  const { ctx, account } = state;
  const closed = closedStatusOf(account);
  if (closed !== null) return { status: closed, gauge: null, balances: [], endsMs: [] };
  const balances: FeatureBalance[] = [];
  const endsMs: (number | null)[] = [];
  const hasNoPlan = await lacksProviderPlan(ctx, account);
  for (const feature of await gatedFeatures(ctx)) {
    const usage = await withExhaustion(state, await featureUsage(state, feature));
    const { usedUnits, prepaidUsedUnits, grants, caps, isExhausted, limitResetsAtMs } = usage;
    const row = await state.limitRow(feature);
    const limitUnits = hasNoPlan && (row === null || hasExternalProvider(row)) ? 0 : lastKnownLimit(row);
    const today = typeof limitUnits === "number" ? dailyUsageAndLimit(limitUnits, usage) : null;
    balances.push({
      feature,
      ...(today ?? { limitUnits, usedUnits }),
      prepaidUsedUnits,
      isExhausted,
      prepaidLeftUnits: sumUnits(grants.map((grant) => ({ units: grant.units - grant.usedUnits }))),
      included: today === null ? usage.included : null,
      hadGrants: grantCountOf(account, feature) > 0,
      caps: caps.map(({ freeUnits: _free, resetsAtMs: _resets, ...cap }) => cap),
    });
    endsMs.push(
      limitResetsAtMs ?? null,
      ...grants.map((grant) => grant.expiresAtMs),
      ...caps.filter((cap) => cap.usedUnits > 0 || cap.isExhausted).map((cap) => cap.resetsAtMs),
    );
  }
  const clicks = await currentClickQuota(state);
  if (clicks !== null)
    balances.push({
      feature: FEATURE_CLICKS,
      usedUnits: clicks.usedUnits,
      limitUnits: clicks.limitUnits,
      prepaidUsedUnits: 0,
      prepaidLeftUnits: 0,
      hadGrants: false,
      caps: [],
    });
  // Usage from before a cancellation is not over any limit.
  const metered = mostUsedLimit(
    balances.filter(
      ({ limitUnits, prepaidLeftUnits }) => !hasNoPlan || limitUnits !== 0 || prepaidLeftUnits > 0,
    ),
  );
  // A team normally fills its seats, so a quantity counts only above its limit.
  const isStopped = metered !== null && ["at_limit", "over_limit"].includes(limitStatusOf(metered));
  const gauge = isStopped || hasNoPlan ? metered : ((await exceededQuantity(state)) ?? metered);
  const sellsOnlyItems = gauge === null && !hasNoPlan && (await allowsItems(state));
  const limitStatus = sellsOnlyItems ? "active" : limitStatusOf(gauge);
  const isPaused = (await state.rate()).limitPerMinute === 0;
  const overdue = await overdueOf(state);
  if (overdue && !overdue.isBlocked) endsMs.push(overdue.blocksAtMs);
  if (overdue && !overdue.isPlanWithheld) endsMs.push(overdue.withholdsAtMs);
  const debtStatus = overdue && (overdue.isBlocked ? "stopped" : "overdue");
  const status = debtStatus ?? (isPaused ? "paused" : limitStatus);
  return { status, gauge, balances, endsMs: endsMs.filter((endMs) => endMs !== null) };
}

/** A customer that the seller invoices has no subscription, so it cancels by moving to no plan. */
export async function readStage(state: GateState): Promise<Stage | undefined> {
  const { account } = state;
  const { stripeSubscription: subscription, endedSubscription, hadFee, planChangedAtMs } = account;
  if (closedStatusOf(account) !== null || hasExternalProvider(account)) return undefined;
  const isEnding = subscription
    ? subscription.cancelAtMs !== null
    : account.nextPlanAtMs !== undefined && account.nextPlanKey === undefined;
  if (isOnFirstTrial(account)) return isEnding ? "trial_canceling" : "trial";
  const plan = await state.plan();
  const hasLeftPlan = !plan && hadFee === true && planChangedAtMs !== undefined;
  const hasLeftSubscription = endedSubscription !== undefined && (!plan || isFreePlan(plan));
  if (subscription === undefined && (hasLeftPlan || hasLeftSubscription)) return "canceled";
  return isEnding ? "canceling" : undefined;
}

async function exceededQuantity(state: GateState): Promise<LimitUsage | null> {
  const [first] = Object.entries((await quantitiesOverLimit(state)) ?? {});
  if (first === undefined) return null;
  const [feature, { count, limit }] = first;
  return { feature, kind: "limit", usedUnits: count, limitUnits: limit };
}

/**
 * Returns the limit that was last read from the provider. The gate treats that value as stale after a minute, but the
 * dashboard keeps showing it until the plan changes.
 */
function lastKnownLimit(row: LimitRow | null): FeatureBalance["limitUnits"] {
  if (row?.refreshFailure === NO_PLAN_REASON) return 0;
  if (row === null || row.readAtMs === null) return "unknown";
  return row.readAtMs < (row.refreshRequiredAtMs ?? 0) ? "unknown" : row.limitUnits;
}
