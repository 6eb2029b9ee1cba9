import { v } from "convex/values";
import { Stripe } from "stripe";
import { readCustomerState } from "../../../lib/providers/stripe/reads";
import { internalAction } from "../../lib/conflictRetry";
import { refuse } from "../../lib/refuse";
import { changeExclusively } from "./sales/attach";
import { cancelBuyerSubscription } from "./changes/cancel";
import { endSubscriptionNow } from "./changes/endNow";
import { endArgs, type EndResult, endResultValidator } from "./changes/endQuote";
import { changePlanOrPrices } from "./changes/priceMoves";
import { withStripe } from "./reads/refresh";
import { changeArgs, subscriptionChangeResultValidator } from "./sales/changeValidators";
import { checkOut, loadBuyer } from "./sales/checkout";

/** The customer page's calls to Stripe. They have their own module, so that the page's queries do not load Stripe's library. */

export const checkCustomer = internalAction({
  args: { id: v.string() },
  returns: v.null(),
  handler: async (_ctx, { id }): Promise<null> => {
    const { customer: state } = await withStripe((stripe) =>
      readCustomerState(stripe, id).catch((thrown: unknown) => {
        // Accept the id unchecked if the Stripe key is restricted to meters, and so cannot read customers.
        if (thrown instanceof Stripe.errors.StripePermissionError) return { customer: "unknown" };
        throw thrown;
      }),
    );
    if (state === "deleted") refuse("invalid", `The Stripe customer ${id} was deleted`);
    if (state === "missing")
      refuse(
        "invalid",
        `Stripe has no customer ${id}. Check the ID, and whether it is from live or test mode`,
      );
    return null;
  },
});

export const changeSubscription = internalAction({
  args: { ...changeArgs, actor: v.string() },
  returns: subscriptionChangeResultValidator,
  handler: (ctx, { actor, ...request }): ReturnType<typeof changePlanOrPrices> =>
    changePlanOrPrices({ ...ctx, actor }, request),
});

export const createCheckoutLink = internalAction({
  args: {
    externalId: v.string(),
    plan: v.string(),
    seats: v.number(),
    successUrl: v.string(),
    actor: v.string(),
  },
  returns: v.string(),
  handler: async (ctx, { actor, ...request }): Promise<string> => {
    const buyer = await loadBuyer({ ...ctx, actor }, request);
    return (await withStripe((stripe) => checkOut({ ...ctx, actor }, stripe, buyer, request))).url;
  },
});

export const cancelSubscription = internalAction({
  args: { externalId: v.string(), actor: v.string() },
  returns: v.null(),
  handler: async (ctx, { actor, ...request }): Promise<null> => {
    await changeExclusively({ ...ctx, actor }, request, (stripe, buyer) =>
      cancelBuyerSubscription({ ...ctx, actor }, stripe, buyer, request),
    );
    return null;
  },
});

export const endSubscription = internalAction({
  args: { ...endArgs, actor: v.string() },
  returns: endResultValidator,
  handler: (ctx, { actor, ...request }): Promise<EndResult> => endSubscriptionNow({ ...ctx, actor }, request),
});
