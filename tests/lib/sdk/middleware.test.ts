import * as ai from "ai";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { holdfastMiddleware, type MiddlewareOptions, refusalResponse } from "../../../lib/sdk/ai/index.ts";
import { Holdfast } from "../../../lib/sdk/index.ts";
import { gatedRequest } from "./gated-model.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";
import { INPUT_TOKENS, type Reply, startModel, WORD } from "./model-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

async function setUp(limit: number, reply: Reply = {}, options: Partial<MiddlewareOptions> = {}) {
  const server = await startModel(reply);
  onTestFinished(() => server.close());
  const account = await holdfast.createCustomer(limit, { retryForMs: 0 });
  const request = gatedRequest(server.url, {
    ...account,
    countInputTokens: () => INPUT_TOKENS,
    ...options,
  });
  return {
    ...account,
    server,
    request,
    stream: () => ai.streamText({ ...request, onError: () => {} }),
  };
}

test("lowers the output cap to fit a partial hold", async () => {
  const call = await setUp(
    100,
    { tokens: 500 },
    { cost: (usage) => usage.inputTokens + 3 * usage.outputTokens },
  );
  expect(await call.stream().text).toBe(WORD.repeat(26));
  expect(await call.jobs()).toMatchObject([
    { requestedUnits: 320, heldUnits: 100, usedUnits: 98, metadata: { model: "tiny" } },
  ]);
});

test.each([
  [{}, 1_000_000, "limit_reached"],
  [{}, 100_000, 10_000],
  [{ maxInputTokens: 5_000 }, 100_000, 5_100],
])("with %j, a PDF of %i bytes on a limit of 10,000 gives %j", async (options, bytes, expected) => {
  const call = await setUp(10_000, {}, { countInputTokens: undefined, ...options });
  const file = { type: "file", mediaType: "application/pdf", data: new Uint8Array(bytes) } as const;
  const prompt = [{ role: "user" as const, content: [file] }];
  const ending = await ai.generateText({ ...call.request, prompt }).then(
    async () => (await call.jobs())[0]?.heldUnits,
    (error) => error.code,
  );
  expect(ending).toBe(expected);
});

test("runs a call that costs nothing at a limit of 0", async () => {
  const call = await setUp(0, {}, { cost: () => 0 });
  await ai.generateText(call.request);
  expect(await call.jobs()).toMatchObject([{ status: "completed", heldUnits: 0 }]);
});

test("includes encrypted reasoning in the hold", async () => {
  const call = await setUp(10_000, {}, { countInputTokens: undefined });
  const providerOptions = { openai: { reasoningEncryptedContent: "A".repeat(50_000) } };
  const prompt = [
    { role: "assistant" as const, content: [{ type: "reasoning" as const, text: "", providerOptions }] },
  ];
  await ai.generateText({ ...call.request, prompt });
  expect((await call.jobs())[0]?.heldUnits).toBeGreaterThan(5_000);
});

test("caps a call that sets no cap", async () => {
  const call = await setUp(10_000);
  await ai.generateText({ ...call.request, maxOutputTokens: undefined });
  expect(call.server.requests).toMatchObject([{ max_tokens: 4_096 }]);
});

test("bills nothing when the provider is unreachable", async () => {
  const call = await setUp(1_000);
  call.server.close();
  await expect(ai.generateText({ ...call.request, maxRetries: 0 })).rejects.toThrow("ECONNREFUSED");
  expect(await call.jobs()).toMatchObject([{ status: "failed", usedUnits: 0 }]);
});

test.each([
  { limit: 1_000, usedUnits: 530, overCapUnits: 0 },
  { limit: 400, usedUnits: 400, overCapUnits: 130 },
])("bills $usedUnits of 530 units used above the hold at a limit of $limit", async ({ limit, ...job }) => {
  const call = await setUp(limit, { inputTokens: 500 });
  await call.stream().text;
  expect(await call.jobs()).toMatchObject([job]);
});

test("keeps interim charges below the cost of a cached prompt", async () => {
  const call = await setUp(
    10_000,
    { cachedTokens: INPUT_TOKENS, tokens: 100, pause: true },
    {
      cost: (usage) => 100 * (usage.inputTokens - usage.cacheReadTokens) + 1.1 * usage.outputTokens,
    },
  );
  const { text } = call.stream();
  await expect.poll(async () => (await call.jobs())[0]?.usedUnits).toBeGreaterThan(0);
  call.server.release();
  await text;
  expect(await call.balance()).toEqual({ used: 110, held: 0 });
});

test("rejects an invalid cost before calling the model", async () => {
  const call = await setUp(1_000, {}, { cost: () => Number.NaN });
  await expect(ai.generateText(call.request)).rejects.toThrow(RangeError);
  expect(call.server.requests).toEqual([]);
});

test("gives waitUntil a promise that covers the settlement", async () => {
  const pending: Promise<unknown>[] = [];
  const call = await setUp(1_000, { pause: true }, { waitUntil: (promise) => pending.push(promise) });
  await refusalResponse(call.stream());
  call.server.release();
  await Promise.all(pending);
  expect(await call.balance()).toEqual({ used: 50, held: 0 });
});

test("responds with 402 before the stream starts", async () => {
  const call = await setUp(35);
  const response = await refusalResponse(call.stream());
  expect(response?.status).toBe(402);
  expect(await response?.json()).toMatchObject({ code: "limit_reached", freeUnits: 35 });
  expect(call.server.requests).toEqual([]);
});

test("leaves an admitted stream complete after the refusal check", async () => {
  const result = (await setUp(1_000)).stream();
  expect(await refusalResponse(result)).toBeNull();
  expect(await result.toTextStreamResponse().text()).toBe(WORD.repeat(30));
});

test("responds with 503 when Holdfast is unreachable", async () => {
  const call = await setUp(1_000);
  expect((await holdfast.whileDown(() => refusalResponse(call.stream())))?.status).toBe(503);
  expect(call.server.requests).toEqual([]);
});

test("throws an invalid API key instead of passing it on to the end user", async () => {
  const client = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: "hf_live_unknown" });
  const call = await setUp(1_000, {}, { client, customer: undefined });
  await expect(refusalResponse(call.stream())).rejects.toMatchObject({ code: "unauthorized" });
});

test.each(["wrapGenerate", "wrapStream"] as const)(
  "%s rejects an AI SDK 5 model with a specific error, before any hold",
  async (method) => {
    const account = await holdfast.createCustomer(1_000);
    const model = { specificationVersion: "v2", provider: "openai.chat", modelId: "gpt-4o" };
    const call = holdfastMiddleware(account)[method]!({ model, params: { prompt: [] } } as never);
    await expect(call).rejects.toThrow(/AI SDK 6 or 7.*gpt-4o/);
    expect(await account.jobs()).toEqual([]);
  },
);

test("an unknown onDisconnect is rejected", async () => {
  const options = { ...(await holdfast.createCustomer(1)), onDisconnect: "stop" as never };
  expect(() => holdfastMiddleware(options)).toThrow('"finish" or "cancel"');
});
