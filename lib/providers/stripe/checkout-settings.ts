import { type Infer, v } from "convex/values";

/** The seller's options for every Checkout Session. */
export const checkoutSettingsValidator = v.object({
  automaticTax: v.boolean(),
  collectTaxIds: v.boolean(),
  allowPromotionCodes: v.boolean(),
  invoicePacks: v.boolean(),
});
export type CheckoutSettings = Infer<typeof checkoutSettingsValidator>;

export const CHECKOUT_DEFAULTS: CheckoutSettings = {
  automaticTax: false,
  collectTaxIds: false,
  allowPromotionCodes: false,
  invoicePacks: false,
};
