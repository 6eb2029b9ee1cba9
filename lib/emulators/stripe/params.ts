import { z } from "zod";
import { arrayOf, flag, integer, metadata, optionalFieldsSchema, text, enabledObject } from "./wire.ts";

/* Parameter schemas for the larger requests. Any other parameter is rejected, even if Stripe supports it. */

const decimal = z.string().regex(/^\d+(?:\.\d{1,12})?$/, "must be a number with at most 12 decimal places");
const currency = z.string().regex(/^[a-z]{3}$/);
const positive = integer.pipe(z.number().min(1));
const interval = optionalFieldsSchema({ interval_count: positive }).extend({
  interval: z.enum(["month", "year"]),
});
const product = z.strictObject({ name: text });
const item = optionalFieldsSchema({ quantity: integer }).extend({ price: text });
const discounts = arrayOf(z.strictObject({ discount: text }));
const deferredProration = z.enum(["none", "create_prorations"]);
const billingMode = z.strictObject({ type: z.enum(["flexible", "classic"]) });

export const priceParams = optionalFieldsSchema({
  billing_scheme: z.enum(["per_unit", "tiered"]),
  lookup_key: text,
  metadata,
  product: text,
  product_data: product,
  recurring: optionalFieldsSchema({
    ...interval.shape,
    usage_type: z.enum(["licensed", "metered"]),
    meter: text,
  }),
  tax_behavior: z.literal("exclusive"),
  tiers: arrayOf(
    optionalFieldsSchema({ unit_amount_decimal: decimal, flat_amount_decimal: decimal }).extend({
      up_to: z.literal("inf").or(positive),
    }),
  ),
  tiers_mode: z.enum(["graduated", "volume"]),
  transfer_lookup_key: flag,
  transform_quantity: z.strictObject({ divide_by: positive, round: z.enum(["up", "down"]) }),
  unit_amount: integer,
  unit_amount_decimal: decimal,
}).extend({ currency });
export type PriceParams = z.output<typeof priceParams>;

export const sessionParams = optionalFieldsSchema({
  allow_promotion_codes: flag,
  allowed_payment_method_types: arrayOf(z.literal("card")),
  automatic_tax: enabledObject,
  cancel_url: z.url(),
  custom_text: z.strictObject({ submit: z.strictObject({ message: z.string().min(1).max(1200) }) }),
  customer_update: optionalFieldsSchema({
    address: z.enum(["auto", "never"]),
    name: z.enum(["auto", "never"]),
  }),
  discounts: z.strictObject({ 0: z.strictObject({ promotion_code: text }) }),
  invoice_creation: enabledObject,
  managed_payments: enabledObject,
  metadata,
  payment_intent_data: z.strictObject({ setup_future_usage: z.literal("off_session") }),
  subscription_data: optionalFieldsSchema({
    billing_mode: billingMode,
    trial_period_days: positive,
    metadata,
  }),
  tax_id_collection: enabledObject,
}).extend({
  customer: text,
  line_items: arrayOf(
    optionalFieldsSchema({
      ...item.shape,
      price_data: z.strictObject({ currency, unit_amount: integer, product_data: product }),
    }),
  ),
  mode: z.enum(["payment", "subscription"]),
  success_url: z.url(),
});
export type SessionParams = z.output<typeof sessionParams>;

export const subscribeParams = optionalFieldsSchema({
  automatic_tax: enabledObject,
  billing_mode: billingMode,
  collection_method: z.literal("send_invoice"),
  days_until_due: integer,
  discounts: arrayOf(z.strictObject({ coupon: text })),
  trial_period_days: positive,
}).extend({ customer: text, items: arrayOf(item) });

const signedAmount = z
  .string()
  .regex(/^-?\d{1,8}$/, "must be a whole number of at most 8 digits")
  .transform(Number);
const timestamp = z.strictObject({ type: z.literal("timestamp"), timestamp: integer });

export const updateParams = optionalFieldsSchema({
  add_invoice_items: arrayOf(
    optionalFieldsSchema({ discountable: flag, metadata }).extend({
      period: z.strictObject({ start: timestamp, end: timestamp }),
      price_data: optionalFieldsSchema({ tax_behavior: z.enum(["exclusive", "unspecified"]) }).extend({
        currency,
        product: text,
        unit_amount: signedAmount,
      }),
    }),
  ),
  cancel_at: z.enum(["", "max_period_end", "min_period_end"]).or(integer),
  cancel_at_period_end: flag,
  items: arrayOf(optionalFieldsSchema({ ...item.shape, id: text, deleted: flag })),
  metadata,
  payment_behavior: z.enum(["allow_incomplete", "pending_if_incomplete"]),
  proration_behavior: z.enum([...deferredProration.options, "always_invoice"]),
  proration_date: integer,
  trial_end: z.literal("now").or(integer),
});
export type UpdateParams = z.output<typeof updateParams>;

export const scheduleParams = optionalFieldsSchema({
  end_behavior: z.enum(["release", "cancel"]),
  metadata,
  phases: arrayOf(
    optionalFieldsSchema({
      automatic_tax: enabledObject,
      billing_cycle_anchor: z.literal("phase_start"),
      discounts,
      duration: interval,
      end_date: integer,
      metadata,
      proration_behavior: deferredProration,
      start_date: integer,
      trial_end: integer,
    }).extend({ items: arrayOf(item.extend({ discounts: discounts.optional() })) }),
  ),
  proration_behavior: deferredProration,
});
export type ScheduleParams = z.output<typeof scheduleParams>;

export const testCard = z.enum([
  "pm_card_visa",
  "pm_card_chargeCustomerFail",
  "pm_card_authenticationRequired",
]);

export const customerParams = optionalFieldsSchema({
  address: optionalFieldsSchema({ country: text, postal_code: text }),
  email: z.string(),
  invoice_settings: optionalFieldsSchema({ default_payment_method: testCard }),
  metadata,
  name: z.string(),
  payment_method: testCard,
  test_clock: text,
});

export const invoiceItemParams = optionalFieldsSchema({
  description: text,
  discountable: flag,
  invoice: text,
  metadata,
  subscription: text,
}).extend({
  customer: text,
  currency,
  amount: signedAmount,
});

export const creditNoteParams = optionalFieldsSchema({
  email_type: z.literal("none"),
  out_of_band_amount: integer,
}).extend({
  invoice: text,
  lines: z.strictObject({
    0: z.strictObject({ type: z.literal("invoice_line_item"), invoice_line_item: text, amount: positive }),
  }),
});
