import { defineTable } from "convex/server";
import { priceFactsValidator } from "../../lib/stripe/price-facts";

export const stripeTables = {
  /** Each price is read once, because Stripe rations reads. Written by model/stripe/prices.ts. */
  stripePrices: defineTable(priceFactsValidator).index("by_price", ["priceId"]),
};
