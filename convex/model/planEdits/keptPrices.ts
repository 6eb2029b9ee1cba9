import { type Infer, v } from "convex/values";
import type { QueryCtx } from "../../_generated/server";
import { planSettingSubscriptionOf } from "../../lib/subscribers";
import { customersOfPlan } from "../catalog/pendingEdits";
import type { LocalPlan } from "../catalog/plans";
import { GateState } from "../gate/state";
import { subscriberChanges } from "../pricing/history";

/**
 * The maximum number of a plan's customers that are checked, at two queries each. If the plan has more, assume that at
 * least one of them pays the plan's current prices.
 */
const SUBSCRIBERS_READ_MAX = 250;

export const retainedPricesValidator = v.object({ features: v.array(v.string()) });

/**
 * Returns the features whose prices a plan edit cannot change for any current customer. Stripe subscribers keep the
 * prices of their subscriptions, so these are the features that every subscription prices. Other features follow the
 * prices of the plan. Returns undefined if the plan has no customers, has too many to check, or has one that is not
 * such a subscriber.
 */
export async function pricesKeptBySubscribers(
  ctx: QueryCtx,
  plan: LocalPlan,
  nowMs: number,
): Promise<Infer<typeof retainedPricesValidator> | undefined> {
  const customers = await customersOfPlan(ctx, plan.key, SUBSCRIBERS_READ_MAX + 1);
  if (
    customers.length === 0 ||
    customers.length > SUBSCRIBERS_READ_MAX ||
    !customers.every(planSettingSubscriptionOf)
  )
    return undefined;
  let features = Object.keys(plan.prices ?? {});
  for (const account of customers) {
    const state = new GateState(ctx, account, nowMs);
    const changes = await subscriberChanges(state, state.cycle);
    if (changes.at(-1)?.planKey !== plan.key) return undefined;
    for (const { planKey, subscriber } of changes)
      if (planKey === plan.key)
        features = features.filter((key) => Object.hasOwn(subscriber?.prices ?? {}, key));
  }
  return { features };
}
