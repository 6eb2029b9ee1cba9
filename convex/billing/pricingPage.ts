import { serviceQuery } from "../lib/functions";
import {
  pricingPageArgs,
  pricingPageValidator,
  readPricingPage,
} from "../model/subscriptions/offers/pricingPage";
import { cacheBustingArgs } from "../tables/validators";

export const experimental_reuseContext = true;

export const offers = serviceQuery({
  args: { ...pricingPageArgs, ...cacheBustingArgs },
  returns: pricingPageValidator,
  handler: (ctx, wanted) => readPricingPage(ctx, wanted, Date.now()),
});
