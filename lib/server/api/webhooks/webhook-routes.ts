import { randomBytes } from "node:crypto";
import { z } from "zod";
import {
  THRESHOLD_PERCENT_MAX,
  THRESHOLDS_MAX,
  WEBHOOK_EVENTS,
  webhookSecret,
} from "../../../rules/webhooks/events.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { jsonResponse } from "../responses.ts";
import { pageQuery } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";

const TAG = "Webhooks";
const { webhooks } = convexApi;

const events = z.array(z.enum(WEBHOOK_EVENTS)).min(1);
const thresholds = z.array(z.number().int().min(1).max(THRESHOLD_PERCENT_MAX)).min(1).max(THRESHOLDS_MAX);
const url = z.string().trim().describe("An https URL, or http on a loopback address");
const endpoint = z.object({
  id: z.string(),
  url: z.string(),
  events,
  thresholds,
  createdAtMs: z.number(),
  disabled: z
    .object({
      reason: z.enum(["gone", "operator"]).describe("gone: the receiver responded with 410"),
      atMs: z.number(),
    })
    .nullable()
    .describe("Null while the endpoint is enabled"),
});
const delivery = z.object({
  id: z.string().describe("Sent as the webhook-id header in every attempt"),
  type: z.string(),
  payload: z.string().describe("The request body"),
  status: z.enum(["pending", "delivered", "failed"]),
  attempts: z.number().int(),
  nextAttemptAtMs: z.number().nullable(),
  error: z.string().nullable(),
  createdAtMs: z.number(),
  deliveredAtMs: z.number().nullable(),
});

export const webhookRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/webhook-endpoints",
    operationId: "createWebhookEndpoint",
    summary: "Create a webhook endpoint",
    tag: TAG,
    auth: "operator",
    body: z.strictObject({
      url,
      events: events.optional().describe("Defaults to all events except customer.updated"),
      thresholds: thresholds
        .optional()
        .describe("Percentages for usage.threshold_reached. Defaults to 80 and 100"),
    }),
    responses: {
      201: {
        description: "The endpoint and its signing secret, which is returned only once",
        schema: z.object({ endpoint, secret: z.string() }),
      },
    },
    async handle({ body, backend }) {
      const secret = webhookSecret(randomBytes(32));
      return jsonResponse(
        { ...(await backend.mutation(webhooks.createEndpoint, { ...body, secret })), secret },
        201,
      );
    },
  }),
  route({
    method: "GET",
    path: "/webhook-endpoints",
    operationId: "listWebhookEndpoints",
    summary: "List webhook endpoints",
    tag: TAG,
    auth: "operator",
    responses: { 200: { description: "The endpoints", schema: z.object({ endpoints: z.array(endpoint) }) } },
    handle: async ({ backend }) => jsonResponse(await backend.query(webhooks.listEndpoints, {})),
  }),
  route({
    method: "PATCH",
    path: "/webhook-endpoints/{endpointId}",
    operationId: "updateWebhookEndpoint",
    summary: "Update a webhook endpoint",
    tag: TAG,
    auth: "operator",
    body: z.strictObject({
      url: url.optional(),
      events: events.optional(),
      thresholds: thresholds.optional(),
      enabled: z
        .boolean()
        .optional()
        .describe("Deliveries to a disabled endpoint fail, and can be replayed later"),
    }),
    responses: {
      200: {
        description: "The endpoint. Its secret and omitted fields are unchanged",
        schema: z.object({ endpoint }),
      },
    },
    handle: async ({ params: { endpointId = "" }, body, backend }) =>
      jsonResponse(await backend.mutation(webhooks.updateEndpoint, { ...body, endpointId })),
  }),
  route({
    method: "POST",
    path: "/webhook-endpoints/{endpointId}/rotate",
    operationId: "rotateWebhookSecret",
    summary: "Rotate a webhook endpoint's secret",
    tag: TAG,
    auth: "operator",
    body: z.strictObject({
      expirePrevious: z
        .boolean()
        .optional()
        .describe("Ends the old secrets now. By default, a replaced secret also signs for 24 hours"),
    }),
    responses: {
      200: {
        description: "The endpoint and its new signing secret, which is returned only once",
        schema: z.object({ endpoint, secret: z.string() }),
      },
    },
    async handle({ params: { endpointId = "" }, body, backend }) {
      const secret = webhookSecret(randomBytes(32));
      const rotated = await backend.mutation(webhooks.rotateSecret, { ...body, endpointId, secret });
      return jsonResponse({ ...rotated, secret });
    },
  }),
  route({
    method: "POST",
    path: "/webhook-endpoints/{endpointId}/test",
    operationId: "testWebhookEndpoint",
    summary: "Send a test event",
    tag: TAG,
    auth: "operator",
    responses: {
      200: {
        description:
          "A webhook.test event is queued for one attempt. The endpoint's deliveries show the result",
        schema: z.object({ delivery }),
      },
    },
    handle: async ({ params: { endpointId = "" }, backend }) =>
      jsonResponse(await backend.mutation(webhooks.sendTestEvent, { endpointId })),
  }),
  route({
    method: "DELETE",
    path: "/webhook-endpoints/{endpointId}",
    operationId: "deleteWebhookEndpoint",
    summary: "Delete a webhook endpoint",
    tag: TAG,
    auth: "operator",
    responses: {
      200: {
        description: "The endpoint was deleted, and its pending deliveries will not be sent",
        schema: z.object({ endpointId: z.string(), removed: z.literal(true) }),
      },
    },
    async handle({ params: { endpointId = "" }, backend }) {
      await backend.mutation(webhooks.removeEndpoint, { endpointId });
      return jsonResponse({ endpointId, removed: true });
    },
  }),
  route({
    method: "GET",
    path: "/webhook-endpoints/{endpointId}/deliveries",
    operationId: "listWebhookDeliveries",
    summary: "List webhook deliveries",
    tag: TAG,
    auth: "operator",
    query: pageQuery,
    responses: {
      200: {
        description: "A page of the endpoint's deliveries, newest first",
        schema: z.object({ deliveries: z.array(delivery), cursor: z.string().nullable() }),
      },
    },
    handle: async ({ params: { endpointId = "" }, query, backend }) =>
      jsonResponse(
        await backend.query(webhooks.listDeliveries, { ...query, endpointId, cursor: query.cursor ?? null }),
      ),
  }),
  route({
    method: "POST",
    path: "/webhook-deliveries/{deliveryId}/replay",
    operationId: "replayWebhookDelivery",
    summary: "Resend a webhook delivery",
    tag: TAG,
    auth: "operator",
    responses: {
      200: {
        description: "The delivery is queued with the same id and body",
        schema: z.object({ delivery }),
      },
    },
    handle: async ({ params: { deliveryId = "" }, backend }) =>
      jsonResponse(await backend.mutation(webhooks.replayDelivery, { deliveryId })),
  }),
];
