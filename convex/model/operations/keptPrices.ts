import { type Infer, v } from "convex/values";
import type { QueryCtx } from "../../_generated/server";
import { customersOfPlan } from "../catalog/pendingEdits";
import type { LocalPlan } from "../catalog/plans";
import { decidingSubscription } from "../customers/stripeRules";
import { GateState } from "../gate/state";
import { subscriberChanges } from "../pricing/history";

/** Each subscriber costs two queries. A plan with more customers is assumed to have one that pays its listed prices. */
const SUBSCRIBERS_READ_MAX = 250;

export const keptPricesValidator = v.object({ features: v.array(v.string()) });

/**
 * Defined if a plan has customers, and all keep the fee of a Stripe subscription. They also keep their prices of `features`.
 * A feature for which a subscription has no item follows the plan.
 */
export async function keptPrices(
  ctx: QueryCtx,
  plan: LocalPlan,
  nowMs: number,
): Promise<Infer<typeof keptPricesValidator> | undefined> {
  const customers = await customersOfPlan(ctx, plan.key, SUBSCRIBERS_READ_MAX + 1);
  if (
    customers.length === 0 ||
    customers.length > SUBSCRIBERS_READ_MAX ||
    !customers.every(decidingSubscription)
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
