import { z } from "zod";
import { PRICE_RULE } from "../../../rules/billing/money.ts";
import { storedAddOns } from "../../../rules/pricing/add-ons.ts";
import { SEATS_MAX } from "../../../rules/pricing/seats.ts";
import { isWebUrl } from "../../../rules/dashboard/hosted-page.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { jsonResponse } from "../responses.ts";
import { autoTopUpRequest } from "./auto-top-up-schemas.ts";
import { customerParams, customerSchema } from "../customers/customer-routes.ts";
import { decimal } from "../usage/model-use-schemas.ts";
import { addOnCounts, withCapsInApiFormat } from "../catalog/pricing-schemas.ts";
import { catalogKey } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";
import { validate } from "../validate.ts";

const { autoTopUps, checkout } = convexApi.billing;
const common = {
  tag: "Stripe",
  auth: "service",
  problems: ["not_found", "customer_conflict"],
  repeatAdvice: "It is safe to retry.",
} as const;

export const SUBSCRIPTION_REPEAT_ADVICE =
  "Read the customer before you retry: a repeat can undo a scheduled change that this request restored.";

const URL_LENGTH_MAX = 2048;
export const TRIAL_DAYS_MAX = 730;

/** A return URL. It is passed on unchanged, because Stripe fills in placeholders such as {CHECKOUT_SESSION_ID}. */
const returnUrl = z.string().max(URL_LENGTH_MAX).refine(isWebUrl, "Must be an http:// or https:// URL");
const seats = z.number().int().min(1).max(SEATS_MAX).optional();
const addOns = addOnCounts
  .optional()
  .describe(
    "Replaces all counts of add-ons. By default they stay, and so does their scheduled decrease. A new subscription starts with the decreased counts",
  );

export const unbilledUsage = z
  .string()
  .nullable()
  .describe("The period's usage charges so far, which Stripe may collect together with an upgrade");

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
    startsAt: z.string().nullable().describe("An ISO 8601 time, or null if the change applies at once"),
    removesNextPlan: z.boolean().describe("The change replaces a scheduled change or cancellation"),
  })
  .describe(
    "The amounts of the change, without taxes or discounts. One that only Stripe knows is null. Absent with prices",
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

export const purchaseBodySchema = (defaultSeats: string, isFirstTrialOnly: boolean) =>
  z
    .strictObject({
      plan: catalogKey.optional().describe("The plan to subscribe to"),
      seats: seats.describe(`For a plan with a fee per seat. Defaults to ${defaultSeats}`),
      addOns,
      trialDays: z
        .number()
        .int()
        .min(1)
        .max(TRIAL_DAYS_MAX)
        .optional()
        .describe("Days before the first charge"),
      firstTrialOnly: z
        .boolean()
        .optional()
        .describe(`Ignore trialDays if the customer has had a trial. Defaults to ${isFirstTrialOnly}`),
      pack: catalogKey.optional().describe("The pack to buy"),
      autoTopUp: autoTopUpRequest,
      successUrl: returnUrl.describe("Where the customer goes after paying"),
      cancelUrl: returnUrl.optional().describe("Where Checkout's back button leads"),
    })
    .refine(({ plan, pack }) => (plan === undefined) !== (pack === undefined), {
      path: ["plan"],
      message: "Send either plan or pack",
    })
    .refine(
      (body) => body.pack === undefined || (body.seats ?? body.addOns ?? body.trialDays) === undefined,
      {
        path: ["pack"],
        message: "A pack has no seats, addOns or trialDays",
      },
    )
    .refine((body) => body.trialDays === undefined || storedAddOns(body.addOns) === undefined, {
      path: ["addOns"],
      message: "A trial cannot have add-ons. Omit trialDays, or add them once the trial has ended",
    });

export const checkoutRoutes: readonly Route[] = [
  route({
    ...common,
    method: "POST",
    path: "/customers/{externalId}/checkout-sessions",
    operationId: "createCheckoutSession",
    summary: "Start Stripe Checkout for a plan or a pack",
    body: purchaseBodySchema("1", false),
    responses: {
      201: {
        description: "The session. Redirect the customer to its URL",
        schema: z.object({
          id: z.string().describe("For a pack, also the key of its grant"),
          url: z.string(),
        }),
      },
    },
    handle: async ({ params, body, backend }) =>
      jsonResponse(
        await backend.action(checkout.createSession, { ...body, ...validate(customerParams, params) }),
        201,
      ),
  }),
  route({
    ...common,
    method: "PUT",
    path: "/customers/{externalId}/subscription",
    operationId: "updateSubscription",
    repeatAdvice: SUBSCRIPTION_REPEAT_ADVICE,
    summary: "Change a subscription's plan, seats or add-ons",
    body: z
      .strictObject({
        plan: catalogKey.describe("The current plan and seats undo a scheduled change or cancellation"),
        seats: seats.describe("Defaults to the current seats on a plan with a fee per seat"),
        addOns,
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
          .describe(
            "Refuses the change if its estimatedCharge is higher, such as one that a dry run returned",
          ),
        correctFee: z
          .boolean()
          .optional()
          .describe(
            "The last increase was a mistake. The lower fee applies from the time of that increase, and Stripe credits the difference. It corrects either the plan and seats, or one add-on",
          ),
      })
      .refine(({ prices, dryRun, correctFee }) => prices === undefined || !(dryRun || correctFee), {
        path: ["prices"],
        message: "prices charges nothing now, and cannot be combined with dryRun or correctFee",
      }),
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
          warnings: z
            .array(z.object({ code: z.string(), message: z.string() }))
            .describe(
              "`trial_enlarged`: the customer gets more at no charge until its trial ends. `next_plan_not_restored`: correctFee does not restore a scheduled change that was removed earlier. `add_on_overridden`: the customer's own limits or flags take the place of an add-on's. `fee_still_owed`: the corrected add-on also had the higher count before the last renewal. `used_units_kept`: included units of the corrected add-on were already used, and stay free",
            ),
        }),
      },
    },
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
  route({
    ...common,
    method: "DELETE",
    path: "/customers/{externalId}/auto-top-up",
    auth: "operator or service",
    operationId: "stopAutoTopUp",
    summary: "Stop a customer's automatic top-up",
    problems: ["not_found"],
    responses: {
      200: {
        description:
          "The customer, also if nothing was on. An unpaid top-up invoice is voided within seconds",
        schema: z.object({ customer: customerSchema }),
      },
    },
    async handle({ params, backend }) {
      const { customer } = await backend.mutation(autoTopUps.stop, validate(customerParams, params));
      return jsonResponse({ customer: withCapsInApiFormat(customer) });
    },
  }),
  route({
    ...common,
    method: "POST",
    path: "/customers/{externalId}/billing-portal-sessions",
    operationId: "createBillingPortalSession",
    summary: "Open Stripe's portal for payment methods and invoices",
    body: z.strictObject({ returnUrl: returnUrl.describe("Where the portal's back link leads") }),
    responses: {
      201: { description: "Redirect the customer to this URL", schema: z.object({ url: z.string() }) },
    },
    handle: async ({ params, body, backend }) =>
      jsonResponse(
        await backend.action(checkout.createPortalSession, { ...body, ...validate(customerParams, params) }),
        201,
      ),
  }),
];
