import { z } from "zod";
import { PRICE_RULE } from "../../../rules/billing/money.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { addOnCounts, withCapsInApiFormat, warningSummary } from "../catalog/pricing-schemas.ts";
import { customerParams, customerSchema } from "../customers/customer-routes.ts";
import { catalogKey } from "../request-schemas.ts";
import { jsonResponse } from "../responses.ts";
import { type Route, route } from "../route.ts";
import { decimal } from "../usage/model-use-schemas.ts";
import { validate } from "../validate.ts";
import { addOns, common, seats, SUBSCRIPTION_REPEAT_ADVICE, unbilledUsage } from "./checkout-routes.ts";

/* The routes that change or end a subscription. */

const amount = z.string().nullable();
const quote = z
  .object({
    collector: z.literal("stripe"),
    plan: z.string(),
    seats: z.number().int(),
    addOns: addOnCounts.optional().describe("The counts after the change. Present if there are any"),
    currency: z.string(),
    previousMonthlyAmount: amount,
    monthlyAmount: amount.describe(
      "The new fee for all seats and add-ons. A yearly fee is shown as a twelfth",
    ),
    previousYearlyAmount: z.string().optional(),
    yearlyAmount: z.string().optional().describe("The new fee for all seats and add-ons, if it is yearly"),
    estimatedCharge: amount.describe("What the saved payment method is charged at once"),
    estimatedCredit: amount.describe("What correctFee adds to the customer's balance in Stripe"),
    unbilledUsage,
    pendingItems: z
      .string()
      .describe("The sum of waiting adjustments and corrections, which Stripe may put on the same invoice"),
    renewal: z
      .object({
        plan: z.string(),
        seats: z.number().int(),
        addOns: addOnCounts.optional(),
        monthlyAmount: amount,
        yearlyAmount: z.string().optional(),
      })
      .nullable()
      .describe(
        "What the subscription renews with after this change, including everything that stays scheduled. Null if it ends",
      ),
    startsAt: z.string().nullable().describe("An ISO 8601 time, or null if the change applies at once"),
    removesNextPlan: z.boolean().describe("The change replaces a scheduled change or cancellation"),
  })
  .describe(
    "The amounts of the change, and for a scheduled one those of the whole renewal, without taxes or discounts. One that only Stripe knows is null. Absent with prices",
  );

const endQuote = z
  .object({
    subscriptionId: z.string(),
    plan: z.string().nullable().describe("The plan that the customer has afterwards, or null for none"),
    currency: z.string(),
    unbilledUsage: amount.describe("The usage so far, which the final invoice charges"),
    pendingItems: z
      .string()
      .describe("The sum of waiting adjustments and corrections, which that invoice also has"),
    unusedFee: z
      .string()
      .describe(
        "What was paid for the rest of the period, after discounts and less refunds, disputes and credit notes. It is neither refunded nor credited",
      ),
    isOverdue: z
      .boolean()
      .describe("The customer has unpaid invoices. They stay due, but Stripe stops retrying them"),
    runningJobIds: z
      .array(z.string())
      .describe(
        "Up to 100 running jobs whose usage Stripe bills. The subscription cannot end until they have ended",
      ),
  })
  .nullable()
  .describe(
    "The amounts, without taxes. Usage is before discounts. One that only Stripe knows is null. Null if the subscription had already ended",
  );

export const changeWarnings = z
  .array(z.object({ code: z.string(), message: z.string(), summary: warningSummary }))
  .describe(
    "`cancellation_undone`: the subscription was set to end, and renews once this change applies. `scheduled_change_undone`: the request replaces a scheduled change. `trial_enlarged`: the customer gets more at no charge until its trial ends. `next_plan_not_restored`: correctFee does not restore a scheduled change that was removed earlier. `add_on_overridden`: the customer's own limits or flags take the place of an add-on's. `fee_still_owed`: the corrected add-on also had the higher count before the last renewal. `used_units_kept`: included units of the corrected add-on were already used, and stay free",
  );

export const endTrial = z
  .boolean()
  .optional()
  .describe(
    "Ends a first trial now, and charges the whole fee. If the payment fails, the trial continues. It has no effect on other customers",
  );

const options = {
  endTrial,
  prices: z
    .enum(["current", "keep"])
    .optional()
    .describe(
      "`current` moves the subscriber to the prices that its plan has today, at the end of its period. `keep` cancels a scheduled price move",
    ),
  dryRun: z
    .boolean()
    .optional()
    .describe("Returns the quote and the unchanged customer. Nothing is saved or charged"),
  maxCharge: decimal(PRICE_RULE)
    .optional()
    .describe("Refuses the change if its estimatedCharge is higher, such as one that a dry run returned"),
  correctFee: z
    .boolean()
    .optional()
    .describe(
      "The last increase was a mistake. The lower fee applies from the time of that increase, and Stripe credits the difference. It corrects either the plan and seats, or one add-on",
    ),
};

const shared = {
  ...common,
  path: "/customers/{externalId}/subscription",
  responses: {
    200: {
      description: "A higher fee applies once it is paid. A lower one is the customer's nextPlan",
      schema: z.object({
        customer: customerSchema,
        quote: quote.optional(),
        paymentUrl: z
          .string()
          .nullable()
          .describe("If the payment failed: the invoice that the customer must pay"),
        warnings: changeWarnings,
      }),
    },
  },
};

const { checkout } = convexApi.billing;

export const changeRoutes: readonly Route[] = [
  route({
    ...shared,
    method: "PATCH",
    operationId: "editSubscription",
    summary: "Change only the named parts of a subscription",
    body: z.strictObject({
      plan: catalogKey
        .optional()
        .describe("The current plan undoes a scheduled one. Any other also takes back a cancellation"),
      seats: seats.describe("The current number undoes a scheduled one"),
      addOns: addOnCounts
        .optional()
        .describe(
          "The counts to change. 0 removes an add-on, and the current count undoes its scheduled decrease",
        ),
      resume: z
        .boolean()
        .optional()
        .describe("Takes back a cancellation. Any change that was scheduled applies again"),
      ...options,
    }),
    async handle({ params, body, backend }) {
      const changed = await backend.action(checkout.changeSubscription, {
        ...body,
        ...validate(customerParams, params),
        isPartial: true,
      });
      return jsonResponse({ ...changed, customer: withCapsInApiFormat(changed.customer) });
    },
  }),
  route({
    ...shared,
    method: "PUT",
    operationId: "updateSubscription",
    repeatAdvice: SUBSCRIPTION_REPEAT_ADVICE,
    summary: "Replace a subscription's plan, seats and add-ons, and what is scheduled",
    body: z.strictObject({
      plan: catalogKey.describe("The current plan and seats undo a scheduled change or cancellation"),
      seats: seats.describe("Defaults to the current seats on a plan with a fee per seat"),
      addOns,
      ...options,
    }),
    async handle({ params, body, backend }) {
      const changed = await backend.action(checkout.changeSubscription, {
        ...body,
        ...validate(customerParams, params),
      });
      return jsonResponse({ ...changed, customer: withCapsInApiFormat(changed.customer) });
    },
  }),
  route({
    ...common,
    method: "DELETE",
    path: "/customers/{externalId}/subscription",
    operationId: "cancelSubscription",
    summary: "Cancel a subscription at the end of its period",
    responses: {
      200: {
        description: "The customer, with the default plan as nextPlan",
        schema: z.object({ customer: customerSchema }),
      },
    },
    async handle({ params, backend }) {
      const { customer } = await backend.action(
        checkout.cancelSubscription,
        validate(customerParams, params),
      );
      return jsonResponse({ customer: withCapsInApiFormat(customer) });
    },
  }),
  route({
    ...common,
    method: "POST",
    path: "/customers/{externalId}/subscription/end",
    operationId: "endSubscription",
    summary: "End a subscription now, with a final invoice for its usage",
    body: z.strictObject({
      subscriptionId: z
        .string()
        .regex(/^sub_\w{1,251}$/, "Must be the id of a Stripe subscription, such as sub_123")
        .optional()
        .describe("The subscription to end, as in the quote. Required without dryRun"),
      dryRun: z
        .boolean()
        .optional()
        .describe("Returns the quote and the unchanged customer. Nothing is saved or charged"),
    }),
    responses: {
      200: {
        description: "The customer and the quote",
        schema: z.object({ customer: customerSchema, quote: endQuote }),
      },
    },
    async handle({ params, body, backend }) {
      const ended = await backend.action(checkout.endSubscription, {
        ...body,
        ...validate(customerParams, params),
      });
      return jsonResponse({ ...ended, customer: withCapsInApiFormat(ended.customer) });
    },
  }),
];
