import { z } from "zod";
import { convexApi } from "../../backend/convex-functions.ts";
import { overdueSchema } from "../invoices/overdue-schema.ts";
import { jsonResponse } from "../responses.ts";
import { paymentCollector, customerParams, customerSchema } from "./customer-routes.ts";
import { type Route, route } from "../route.ts";
import { validate } from "../validate.ts";

const { customerState } = convexApi.access;
const { plan, seats, addOns, nextPlan, accountId } = customerSchema.shape;

export const customerStateSchema = z.object({
  customer: z.string().nullable().describe("Your own id. Null only in an event for an account without one"),
  accountId,
  revision: z
    .number()
    .int()
    .describe("Rises with every change, in steps of any size. Keep the state with the highest"),
  plan,
  seats,
  addOns,
  overLimit: z
    .record(z.string(), z.object({ count: z.number(), limit: z.number() }))
    .optional()
    .describe(
      "The quantities of which the customer has more than its limit, such as members after a cancellation",
    ),
  nextPlan,
  collector: paymentCollector,
  subscription: z
    .object({
      status: z.string().describe("active, trialing or past_due"),
      cancelAtMs: z.number().nullable(),
    })
    .nullable()
    .describe("Null unless a Stripe subscription sets the plan"),
  debt: z
    .object({
      ...overdueSchema.pick({ sinceMs: true, isBlocked: true, isPlanWithheld: true }).shape,
      invoices: z
        .array(z.object({ id: z.string(), amountRemaining: z.string(), currency: z.string() }))
        .describe("The unpaid Stripe invoices that have been read"),
    })
    .nullable()
    .describe("Null unless a payment is overdue"),
  grants: z
    .array(
      z.object({
        key: z.string(),
        feature: z.string(),
        units: z.number().int().describe("Its size, including the units that are spent"),
        expiresAtMs: z.number().nullable(),
      }),
    )
    .describe(
      "Those that have neither expired nor been revoked, oldest first. A spent one is listed only among the customer's newest 100",
    ),
});

export const customerStateRoute: Route = route({
  method: "GET",
  path: "/customers/{externalId}/state",
  operationId: "getCustomerState",
  summary: "Retrieve the state that customer.updated sends",
  tag: "Customers",
  auth: "service",
  responses: { 200: { description: "The same fields as the event's data", schema: customerStateSchema } },
  async handle({ params, backend, deps }) {
    const customer = validate(customerParams, params);
    const published = await backend.query(customerState.get, { ...customer, afterMs: deps.nowMs() });
    return jsonResponse(published ?? (await backend.mutation(customerState.publish, customer)));
  },
});
