import { z } from "zod";
import { pageQuery } from "../request-schemas.ts";

/** Request and response schemas of the billing event routes. Requests reject unknown fields, and responses allow them. */

const status = z.enum(["received", "processing", "applied", "ignored", "failed", "dead", "quarantined"]);

export const eventsQuery = pageQuery;
export const allEventsQuery = pageQuery.extend({ status: status.optional() });

export const billingEvent = z
  .object({
    id: z.string(),
    eventId: z.string().nullable().describe("The provider's event id; null for a malformed event"),
    type: z.string().nullable(),
    accountId: z.string().nullable().describe("null until the event is matched to an account"),
    occurredAtMs: z.number().nullable(),
    receivedAtMs: z.number(),
    lastSeenAtMs: z.number().describe("When the latest delivery arrived"),
    status,
    result: z.string().nullable().describe("A readable description of the outcome"),
    error: z.string().nullable(),
    attempts: z.number().int(),
    nextAttemptAtMs: z.number().nullable(),
    seenCount: z.number().int().describe("Number of deliveries, including duplicates"),
  })
  .describe("A billing event as it was received");

export const eventPage = z.object({ events: z.array(billingEvent), cursor: z.string().nullable() });
export const eventResponse = z.object({ event: billingEvent });
export const eventDetail = z.object({
  event: billingEvent,
  payload: z.string().describe("The signed body, indented"),
  isPayloadCut: z.boolean(),
  receipts: z
    .array(
      z.object({
        atMs: z.number(),
        webhookId: z.string().nullable(),
        provider: z.literal("stripe").optional().describe("Absent for a delivery from Kinde"),
        kid: z.string().describe("The key that signed the delivery"),
        isCopy: z.boolean(),
        flags: z.array(z.string()),
      }),
    )
    .describe("One per delivery, newest first"),
});
