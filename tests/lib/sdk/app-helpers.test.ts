import * as ai from "ai";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText } from "ai";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { holdfastMiddleware, type MiddlewareOptions } from "../../../lib/sdk/ai/index.ts";
import { refusalOf } from "../../../lib/sdk/index.ts";
import { GREETING_MESSAGES as messages, jsonScript, openGateway } from "../../features/gateway/harness.ts";
import { gatedRequest } from "./gated-model.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";
import { startModel } from "./model-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());
await holdfast.operator.call("pushPriceList", {
  features: { credits: { name: "Credits" } },
  plans: { free: { name: "Free", limits: { tokens: 5_000, credits: 5_000 } } },
});

const refusalFrom = (call: PromiseLike<unknown>) => call.then(() => "no error", refusalOf);

async function generate(options: MiddlewareOptions) {
  const server = await startModel({ inputTokens: 100, cachedTokens: 80, tokens: 30 });
  onTestFinished(() => server.close());
  const request = gatedRequest(server.url, options);
  return await ai.generateText(request);
}

test.each<[MiddlewareOptions["price"], object]>([
  [{}, { usedUnits: 130, feature: "tokens" }],
  [
    { feature: "credits", weights: { input: 1.25, cacheRead: "0.125", output: 10 } },
    { usedUnits: 335, feature: "credits" },
  ],
  [
    { cost: { input: 1, output: "3" }, markup: 1.1 },
    { usedUnits: 209, model: { cost: "0.00019" } },
  ],
  [
    { cost: { input: 1, output: 3, longContext: [{ aboveInputTokens: 99, input: 2 }] }, markup: 1 },
    { usedUnits: 290 },
  ],
])("a new customer is signed up, and the price %j bills %j", async (price, job) => {
  const { client } = await holdfast.createCustomer(0);
  const customer = crypto.randomUUID();
  await expect(generate({ client, customer })).rejects.toMatchObject({ code: "not_found" });
  await generate({ client, customer, price, signUp: { plan: "free" } });
  expect((await client.jobs.list({ customer })).jobs).toMatchObject([job]);
});

test("an existing customer keeps its limit, whose refusal is readable", async () => {
  const { client, customer } = await holdfast.createCustomer(0);
  const call = generate({ client, customer, signUp: { plan: "free" } });
  expect(await refusalFrom(call)).toMatchObject({ code: "limit_reached", status: 402 });
});

test.each<[Partial<MiddlewareOptions>, RegExp]>([
  [{ price: {}, cost: () => 1 }, /price or cost/],
  [{ price: undefined }, /price is undefined/],
  [{ price: { cost: "catalog", markup: 2 } }, /price\.cost/],
  [{ price: { weights: { input: -1 } } }, /price\.weights\.input/],
  [{ signUp: { plan: "free" } }, /signUp needs/],
])("the middleware rejects the options %j", (options, message) => {
  expect(() => holdfastMiddleware({ client: holdfast.operator, ...options })).toThrow(message);
});

test("a push skips a model that has only prices, and rejects an incomplete gateway model", async () => {
  const push = (own: object) => holdfast.operator.call("pushPriceList", { models: { own } });
  expect((await push({ weights: { input: 2 } })).changes).toEqual([]);
  await expect(push({ protocol: "openai", maxOutputTokens: 5 })).rejects.toMatchObject({
    problem: { errors: [{ path: "models.own.baseUrl" }] },
  });
});

test("remainingUnits ignores holds and counts grants", async () => {
  const { client, customer } = await holdfast.createCustomer(1_000);
  await client.call("putGrant", { externalId: customer, key: "gift", units: 200 });
  await client.run({ customer, units: 300 }, (job) => job.report(300));
  const usage = await client.run({ customer, units: 800 }, () => client.usage.get({ customer }));
  expect(usage).toMatchObject({ freeUnits: 100, remainingUnits: 900 });
});

test("refusalOf gives one problem for a job and an enforced event, another for an outage, and null otherwise", async () => {
  const { client, customer } = await holdfast.createCustomer(3, { retryForMs: 0 });
  const run = (name: string = customer) => refusalFrom(client.run({ customer: name, units: 5 }, () => 0));
  const problem = { code: "limit_reached", status: 402, freeUnits: 3, requestedUnits: 5 };
  expect(await run()).toMatchObject(problem);
  expect(await refusalFrom(client.events.enforce({ customer, key: "a", units: 5 }))).toMatchObject(problem);
  expect(await holdfast.whileDown(async () => await run())).toMatchObject({
    code: "unavailable",
    status: 503,
  });
  expect([await run("nobody"), refusalOf(new Error("other")), refusalOf(undefined)]).toEqual([
    null,
    null,
    null,
  ]);
});

test("refusalOf reads the gateway's refusal from each client, but not a model server's rate limit", async () => {
  const { openai, anthropic, url, key, upstream } = await openGateway({ limit: 100 });
  const content = "word ".repeat(200);
  const long = { messages: [{ role: "user" as const, content }], max_tokens: 50 };
  const provider = createOpenAICompatible({ name: "gateway", baseURL: `${url}/v1`, apiKey: key });
  const problem = { code: "limit_reached", status: 402, freeUnits: 100 };
  expect([
    await refusalFrom(openai.chat.completions.create({ model: "gpt", ...long })),
    await refusalFrom(anthropic.messages.create({ model: "claude", ...long })),
    await refusalFrom(generateText({ model: provider("gpt"), prompt: content })),
  ]).toMatchObject([problem, problem, problem]);
  upstream.script = jsonScript({ error: { type: "rate_limit_error", message: "Slow down" } }, 429);
  expect(await refusalFrom(openai.chat.completions.create({ model: "gpt", messages }))).toBeNull();
});
