import { type Infer, v } from "convex/values";
import { connectStripe, failureOf } from "../../lib/providers/stripe/client";
import { countUntaxedSubscriptions } from "../../lib/providers/stripe/untaxed";
import { internal } from "../_generated/api";
import { operatorAction } from "../lib/functions";

const warningValidator = v.object({ code: v.literal("subscribers_untaxed"), message: v.string() });
type Warning = Infer<typeof warningValidator>;

const ADVICE = "To tax them, turn on automatic tax for their subscriptions in Stripe";

/** Says how many subscribers automatic tax misses, because the setting applies only to later Checkout Sessions. */
export const warnings = operatorAction({
  args: {},
  returns: v.array(warningValidator),
  handler: async (ctx): Promise<Warning[]> => {
    const { plans } = await ctx.runQuery(internal.model.subscriptions.sales.buyer.catalog, {});
    const priceIds = new Set(plans.flatMap(({ stripePriceIds = [] }) => stripePriceIds));
    const finding = priceIds.size === 0 ? null : await describeUntaxed(priceIds);
    return finding === null ? [] : [{ code: "subscribers_untaxed", message: `${finding}. ${ADVICE}` }];
  },
});

async function describeUntaxed(priceIds: ReadonlySet<string>): Promise<string | null> {
  try {
    const { count, isPartial } = await countUntaxedSubscriptions(connectStripe(process.env), priceIds);
    if (count === 0)
      return isPartial ? "Existing subscribers stay untaxed, and were too many to count" : null;
    return `${isPartial ? "At least " : ""}${count} existing ${count === 1 ? "subscriber stays" : "subscribers stay"} untaxed`;
  } catch (thrown) {
    // The setting is already saved, so the request must not fail.
    return `Existing subscribers stay untaxed, and could not be counted (${failureOf(thrown).error})`;
  }
}
