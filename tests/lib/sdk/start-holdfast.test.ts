import OpenAI from "openai";
import { expect, onTestFinished, test, vi } from "vitest";
import { Holdfast } from "../../../lib/sdk/index.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import type { TestHoldfastOptions } from "../../../lib/testing/public.d.ts";
import { startHoldfast } from "../../../lib/testing/start-holdfast.ts";
import { openReceiver } from "../../helpers/product.ts";
import { startModel } from "./model-server.ts";

async function start(options?: TestHoldfastOptions) {
  const holdfast = await startHoldfast(options);
  onTestFinished(holdfast.close);
  const operator = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: holdfast.operatorKey });
  return { holdfast, operator, client: new Holdfast(holdfast) };
}

test(
  "advancing the clock expires jobs, closes the cycle and delivers its webhooks",
  { tags: ["slow"] },
  async () => {
    const startMs = Date.UTC(2031, 0, 1);
    const { holdfast, operator, client } = await start({ startMs });
    const receiver = await openReceiver();
    const { endpoint } = await operator.call("createWebhookEndpoint", {
      url: receiver.url,
      events: ["job.expired", "statement.closed"],
    });
    const customer = "acme";
    await client.customers.upsert(customer, { limits: { tokens: 10 } });
    await client.run({ customer, units: 4 }, (job) => job.charge(4));
    await client.call("startJob", { customer, key: "abandoned", units: 5 });

    await Promise.all([holdfast.advanceMs(2 * MINUTE_MS), holdfast.advanceMs(MINUTE_MS)]);
    expect(holdfast.nowMs()).toBe(startMs + 3 * MINUTE_MS);
    expect(await client.usage.get({ customer })).toMatchObject({ usedUnits: 4, heldUnits: 0 });

    await holdfast.advanceMs(32 * DAY_MS);
    expect(await client.usage.get({ customer })).toMatchObject({ usedUnits: 0, freeUnits: 10 });
    expect(
      (await operator.call("listWebhookDeliveries", { endpointId: endpoint.id })).deliveries,
    ).toMatchObject([
      { type: "statement.closed", status: "delivered" },
      { type: "job.expired", status: "delivered" },
    ]);
  },
);

test("the gateway bills a call under the given settings, and instances share nothing", async () => {
  const env = { HOLDFAST_GATEWAY_DEFAULT_PLAN: "free" };
  const [{ holdfast, operator, client }, other, model] = await Promise.all([
    start({ env }),
    start(),
    startModel(),
  ]);
  onTestFinished(() => model.close());
  await operator.call("putPlan", { key: "free", name: "Free", limits: { tokens: 1000 } });
  await operator.call("putModel", {
    name: "tiny",
    protocol: "openai",
    baseUrl: model.url,
    maxOutputTokens: 100,
  });
  const openai = new OpenAI({
    baseURL: holdfast.gatewayUrl,
    apiKey: holdfast.apiKey,
    defaultHeaders: { "holdfast-customer": "acme" },
  });
  await openai.chat.completions.create({ model: "tiny", messages: [{ role: "user", content: "Hi" }] });
  expect(await client.usage.get({ customer: "acme" })).toMatchObject({ usedUnits: 50, heldUnits: 0 });
  expect((await other.client.customers.list()).customers).toEqual([]);
});

test("invalid input fails with a specific error, and a closed instance is unreachable", async () => {
  await expect(startHoldfast({ startMs: Number.NaN })).rejects.toThrow(/startMs/);
  await expect(startHoldfast({ env: { HOLDFAST_GATEWAY_DEFAULT_PLAN: "a b" } })).rejects.toThrow(
    /DEFAULT_PLAN/,
  );
  const { holdfast, client } = await start();
  await expect(holdfast.advanceMs(-1)).rejects.toThrow(RangeError);
  await holdfast.advanceMs(0);
  await holdfast.close();
  await expect(client.customers.list({ retryForMs: 0 })).rejects.toMatchObject({ code: "connection_failed" });
  await expect(holdfast.advanceMs(1)).rejects.toThrow(/shutting down/);
});

test("closing right after a key's first read logs nothing", async () => {
  const { holdfast, operator } = await start();
  await new Holdfast(holdfast).customers.upsert("acme", {});
  const { secret: apiKey } = await operator.call("createServiceKey", { name: "reader" });
  const write = vi.spyOn(process.stderr, "write");
  onTestFinished(() => write.mockRestore());
  await new Holdfast({ baseUrl: holdfast.baseUrl, apiKey }).customers.get("acme");
  await holdfast.close();
  expect(write.mock.calls).toEqual([]);
});
