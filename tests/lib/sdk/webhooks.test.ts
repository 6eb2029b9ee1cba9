import { Webhook } from "standardwebhooks";
import { expect, expectTypeOf, test } from "vitest";
import {
  type Job,
  verifyWebhook,
  type WebhookDelivery,
  type WebhookEvent,
  type WebhookEventData,
} from "../../../lib/sdk/index.ts";
import type { WebhookEvent as ServerEventType } from "../../../lib/rules/webhooks/events.ts";

const secret = `whsec_${btoa("a secret of at least 24 bytes")}`;
const nowMs = Date.UTC(2026, 0, 1);
const event = { type: "job.expired", timestamp: "2026-01-01T00:00:00.000Z", data: { customer: "März" } };
const body = JSON.stringify(event);
const signature = new Webhook(secret).sign("msg_1", new Date(nowMs), body);
const headers = {
  "Webhook-Id": "msg_1",
  "webhook-timestamp": String(nowMs / 1000),
  "webhook-signature": signature,
};
const verify = (changes: Partial<WebhookDelivery>) =>
  verifyWebhook({ body, headers, secret, nowMs, ...changes });

test.each([
  ["plain headers", {}],
  ["fetch headers and bytes", { headers: new Headers(headers), body: Buffer.from(body) }],
  ["several signatures", { headers: { ...headers, "webhook-signature": `v1,!! v1,AAAA ${signature}` } }],
])("verifies a delivery with %s", async (_name, changes) => {
  expect(await verify(changes)).toEqual({ id: "msg_1", ...event });
});

test.each([
  ["a changed body", { body: `${body} ` }],
  ["a changed id", { headers: { ...headers, "Webhook-Id": "msg_2" } }],
  ["another secret", { secret: `whsec_${btoa("other")}` }],
  ["an old timestamp", { nowMs: nowMs + 301_000 }],
  ["a future timestamp", { nowMs: nowMs - 301_000 }],
  ["a clock that is not a number", { nowMs: Number.NaN }],
  ["no headers", { headers: {} }],
])("rejects a delivery with %s", async (_name, changes) => {
  await expect(verify(changes)).rejects.toMatchObject({ code: "invalid_webhook" });
});

test("reports a missing secret or a parsed body as a programming error", async () => {
  await expect(verify({ secret: undefined })).rejects.toThrow(TypeError);
  await expect(verify({ body: event as never })).rejects.toThrow(TypeError);
});

test("types the data of every event that the server sends", async () => {
  expectTypeOf<ServerEventType>().toExtend<keyof WebhookEventData>();
  const verified = await verify({});
  if (verified.type === "job.expired") expectTypeOf(verified.data.job).toEqualTypeOf<Job>();
  if (verified.type === "usage.limit_reached") expectTypeOf(verified.data.resetsAtMs).toBeNumber();
  expectTypeOf(verified.data.customer).toEqualTypeOf<string | null>();
  // Code that treats the event as untyped still compiles.
  expectTypeOf(verified).toExtend<WebhookEvent>();
  expectTypeOf(verified.data.anyField).toBeUnknown();
});
