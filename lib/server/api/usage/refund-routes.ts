import { z } from "zod";
import { KEY_LENGTH_MAX } from "../../../rules/gate/request.ts";
import { isValidExpiry } from "../../../rules/links/link-fields.ts";
import { EVENT_KEY_LENGTH_MAX } from "../../../rules/usage/event.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { text } from "../request-schemas.ts";
import { jsonResponse } from "../responses.ts";
import { type Route, route } from "../route.ts";
import { refundAll, refundResponse, waitForClickRefund } from "./refund-all.ts";

const refund = z.object({
  feature: z.string(),
  cycle: z.string().describe("The cycle whose budget had paid. For clicks, the cycle of the last one"),
  refundedUnits: z.number().int().describe("The sum of the three parts below"),
  units: z.number().int().describe("Billable units, which leave the meter"),
  includedUnits: z.number().int(),
  prepaidUnits: z.number().int(),
});

const result = z.object({
  refund,
  replayed: z.boolean().describe("It had already been refunded"),
  warnings: z
    .array(z.object({ code: z.string(), message: z.string(), amount: z.string(), currency: z.string() }))
    .optional()
    .describe(
      "`billed_by_stripe`: Stripe has already received refunded usage of this cycle that is worth `amount`. `already_credited`: a later adjustment credits `amount`, possibly for the same usage",
    ),
  progress: z
    .object({
      id: z.string().describe("For `GET /usage/refunds/{refundId}`"),
      isDone: z.boolean(),
      newUnits: z.number().int().describe("The part of `refundedUnits` that no other request had refunded"),
    })
    .optional()
    .describe("Present for clicks"),
});

const responses = {
  200: { description: "The units were returned to whatever paid for them", schema: result },
  202: {
    description: "A refund of many clicks continues in the background. The amounts are those so far",
    schema: result,
  },
};

// A start in seconds would otherwise refund every click.
const instantMs = z
  .number()
  .int()
  .refine(
    (atMs) => atMs === 0 || isValidExpiry(atMs),
    "Must be a time in milliseconds, in the year 2000 or later",
  )
  .optional();
const period = {
  fromMs: instantMs.describe("Refunds the link's clicks from this time. Defaults to its first click"),
  toMs: instantMs.describe(
    "The end of the period, exclusive. Defaults to now, so a later retry also refunds newer clicks",
  ),
};
const repeatAdvice = "It is safe to retry: usage is refunded once.";

export const refundRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/usage/refunds",
    operationId: "refundUsage",
    summary: "Refund a job, a usage event or clicks",
    tag: "Usage",
    auth: "account",
    scope: "jobs:write",
    body: z.strictObject({
      jobId: text(KEY_LENGTH_MAX).optional().describe("A job with children is refunded together with them"),
      eventKey: text(EVENT_KEY_LENGTH_MAX)
        .optional()
        .describe(
          "The key of an event, or of a click's entry. Send either jobId, eventKey or linkId, with a service key",
        ),
      recordedBy: z
        .enum(["service", "customer"])
        .optional()
        .describe(
          "Whose key recorded the event. By default the service's event is refunded, or else the customer's. If an event that the service recorded for this customer may be archived, the customer's event needs `customer`",
        ),
      linkId: text(KEY_LENGTH_MAX).optional().describe("Refunds this link's billed clicks"),
      ...period,
    }),
    responses,
    problems: ["not_found", "job_running"],
    repeatAdvice,
    handle: async (context) => refundResponse(await refundAll(context, context.body)),
  }),
  route({
    method: "POST",
    path: "/ops/links/{linkId}/refunds",
    operationId: "refundClicks",
    summary: "Refund the clicks of any account's link",
    tag: "Links",
    auth: "operator",
    body: z.strictObject({
      clickKey: text(KEY_LENGTH_MAX).optional().describe("Refunds only the click whose entry has this key"),
      ...period,
    }),
    responses,
    problems: ["not_found", "customer_conflict"],
    repeatAdvice,
    async handle(context) {
      const { params, body, backend } = context;
      const refundId = await backend.mutation(convexApi.clickRefunds.start, {
        linkId: params.linkId ?? "",
        ...body,
      });
      return refundResponse(await waitForClickRefund(context, refundId));
    },
  }),
  route({
    method: "GET",
    path: "/usage/refunds/{refundId}",
    operationId: "getRefund",
    summary: "Retrieve a refund of clicks",
    tag: "Usage",
    auth: "operator or service",
    responses: { 200: { description: "The refund's progress, or its result", schema: result } },
    problems: ["not_found"],
    async handle({ params: { refundId = "" }, backend, deps }) {
      return jsonResponse(
        await backend.query(convexApi.clickRefunds.get, { refundId, afterMs: deps.nowMs() }),
      );
    },
  }),
];
