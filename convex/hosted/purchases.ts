import { v } from "convex/values";
import { serverAction, serverQuery } from "../lib/functions";
import { buyOffer } from "../model/subscriptions/hostedPurchase";
import { listOffers, offersValidator, requireShopper } from "../model/subscriptions/offers";
import { afterArgs, type PurchaseResult, purchaseResultValidator } from "../tables/validators";

/** Purchases on the hosted page. Only the web server calls these, after it has verified that the link allows them. */

export const offers = serverQuery({
  args: { accountId: v.string(), ...afterArgs },
  returns: offersValidator,
  handler: async (ctx, { accountId }) =>
    await listOffers(ctx, await requireShopper(ctx, accountId), Date.now()),
});

export const buy = serverAction({
  args: {
    accountId: v.string(),
    offerId: v.string(),
    key: v.string(),
    successUrl: v.string(),
    cancelUrl: v.string(),
  },
  returns: purchaseResultValidator,
  handler: (ctx, request): Promise<PurchaseResult> => buyOffer({ ...ctx, actor: "usage page link" }, request),
});
