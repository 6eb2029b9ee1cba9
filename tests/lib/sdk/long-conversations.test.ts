import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import * as ai from "ai";
import { createAnthropic } from "@ai-sdk/anthropic";
import { createOpenAI } from "@ai-sdk/openai";
import { afterAll, expect, test } from "vitest";
import { z } from "zod";
import { holdfastMiddleware, type MiddlewareOptions } from "../../../lib/sdk/ai/index.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

/** The middleware with what long conversations use: tool loops, compaction and long-lived caches. */

type Provider = "anthropic" | "openai";

/** The fields of the model's next answers. */
const replies: { usage: object; content?: object[]; output?: object[]; events?: object[] }[] = [];
const server = createServer((request, response) => {
  void json(request).then((body) => {
    const reply = replies.shift();
    const answer = {
      type: "message",
      created_at: 1,
      content: [],
      stop_reason: "end_turn",
      output: [],
      ...reply,
    };
    if (!(body as { stream?: true }).stream)
      return response.setHeader("content-type", "application/json").end(JSON.stringify(answer));
    const events = request.url?.endsWith("/responses")
      ? [{ type: "response.completed", response: answer }]
      : [
          { type: "message_start", message: { usage: { input_tokens: 1 } } },
          { type: "message_delta", delta: { stop_reason: "end_turn" }, usage: reply?.usage },
          { type: "message_stop" },
        ];
    response.setHeader("content-type", "text/event-stream");
    return response.end(
      (reply?.events ?? events).map((event) => `data: ${JSON.stringify(event)}\n\n`).join(""),
    );
  });
});
await once(server.listen(0, "127.0.0.1"), "listening");
const holdfast = await startProxiedHoldfast();
afterAll(async () => {
  server.close().closeAllConnections();
  await holdfast.close();
});

const ANSWER = { input_tokens: 100, output_tokens: 500, cache_read_input_tokens: 2_000 };
const COMPACTION = {
  type: "compaction",
  input_tokens: 75_000,
  output_tokens: 2_500,
  cache_read_input_tokens: 70_000,
  cache_creation_input_tokens: 9_500,
};
const OTHER = { model: "claude-opus-4-5", input_tokens: 7, output_tokens: 7 };

/** About 150,000 tokens. */
const LONG = { role: "user", content: "The keeper lights the lamp. ".repeat(21_500) };
const QUESTION = { role: "user", content: "What next?" };
const summary = (text: string, role = "assistant") => ({
  role,
  content: [{ type: "text", text, providerOptions: { anthropic: { type: "compaction" } } }],
});
const COMPACTED = [LONG, summary("First summary"), LONG, summary("Second summary"), QUESTION];
const DOLLARS = { price: { weights: { input: 3, output: 15 } }, maxInputTokens: 1_000_000 };

const ONE_HOUR = { anthropic: { cacheControl: { type: "ephemeral", ttl: "1h" } } };
const CACHE_WRITES = {
  anthropic: { cache_creation_input_tokens: 20, cache_creation: { ephemeral_1h_input_tokens: 15 } },
  openai: {
    input_tokens_details: {
      cached_tokens: 0,
      cache_write_tokens: 20,
      cache_write_tokens_details: { ttl_30m_tokens: 5, ttl_12h_tokens: 15 },
    },
  },
};

async function setUp(provider: Provider, options: Partial<MiddlewareOptions> = {}) {
  replies.length = 0;
  const account = await holdfast.createCustomer(1_000_000);
  const creators = { anthropic: createAnthropic, openai: createOpenAI };
  const baseURL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const modelId = provider === "anthropic" ? "claude-sonnet-4-5" : "gpt-5.6";
  const create: (id: string) => Parameters<typeof ai.wrapLanguageModel>[0]["model"] = creators[provider]({
    baseURL,
    apiKey: "test",
  });
  const model = ai.wrapLanguageModel({
    model: create(modelId),
    middleware: holdfastMiddleware({ ...account, maxWaitMs: 0, ...options }),
  });
  const request = (settings: object) => ({ model, messages: [QUESTION] as never, ...settings });
  return {
    ...account,
    model,
    generate: (settings: object = {}) => ai.generateText(request(settings)),
    stream: (settings: object = {}) => ai.streamText(request(settings)).consumeStream(),
  };
}

test.each([
  ["anthropic", { content: [{ type: "tool_use", id: "call_1", name: "look", input: {} }] }],
  [
    "openai",
    { output: [{ type: "function_call", id: "fc_1", call_id: "c", name: "look", arguments: "{}" }] },
  ],
] as const)("a ToolLoopAgent on %s's default options is billed for each step", async (provider, call) => {
  const { model, balance } = await setUp(provider);
  const usage = { input_tokens: 100, output_tokens: 10 };
  replies.push({ usage, ...(call as object) }, { usage });
  const look = ai.tool({ inputSchema: z.object({}), execute: () => "A ship" });
  await new ai.ToolLoopAgent({ model, tools: { look } }).generate({ prompt: "Hi" });
  expect(await balance()).toEqual({ used: 220, held: 0 });
});

test.each([
  ["an answer", [{ type: "message", ...ANSWER }]],
  [
    "an advisor, which is not billed",
    [
      { type: "advisor_message", ...OTHER },
      { type: "message", ...ANSWER },
    ],
  ],
  [
    "a declined attempt, which is not billed",
    [
      { type: "message", ...OTHER },
      { type: "fallback_message", ...ANSWER },
    ],
  ],
])("a cached compaction is billed in full beside %s", async (_name, others) => {
  const { generate, stream, jobs } = await setUp("anthropic");
  const usage = { ...ANSWER, iterations: [COMPACTION, ...others] };
  replies.push({ usage }, { usage });
  await generate();
  await stream();
  const tokens = { input: 75_100, cacheRead: 72_000, cacheWrite: 9_500, output: 3_000 };
  const job = { usedUnits: 159_600, model: { tokens } };
  expect(await jobs()).toMatchObject([job, job]);
});

test("a $0.03 call after two compactions runs on $1", async () => {
  const { generate, balance } = await setUp("anthropic", DOLLARS);
  replies.push({ usage: { input_tokens: 5_000, output_tokens: 1_000 } });
  await generate({ messages: COMPACTED });
  expect(await balance()).toEqual({ used: 30_000, held: 0 });
});

test("a stream that breaks after a compaction is not billed for the dropped history", async () => {
  const { stream, jobs } = await setUp("anthropic", DOLLARS);
  const events = [
    { type: "message_start", message: { usage: { input_tokens: 5_000 } } },
    { type: "content_block_start", index: 0, content_block: { type: "text", text: "" } },
    { type: "content_block_delta", index: 0, delta: { type: "text_delta", text: "Next" } },
  ];
  replies.push({ usage: {}, events });
  await stream({ messages: COMPACTED });
  expect(await jobs()).toMatchObject([
    { usedUnits: 15_015, model: { tokens: { input: 5_000, cacheRead: 0 } } },
  ]);
});

test("a tool's result does not ask for a long-lived cache, even if it has a ttl or refers to itself", async () => {
  const price = { cost: { input: 0, output: 0, cacheWrite: 1, cacheWrite1h: 6 }, markup: 1 };
  const { model, jobs } = await setUp("anthropic", { price, countInputTokens: () => 20 });
  const record = { ttl: "1h", zone: {}, toJSON: () => ({ ttl: "1h" }) };
  record.zone = { record };
  const output = { type: "json", value: record as never } as const;
  replies.push({ usage: { input_tokens: 20, output_tokens: 1 } });
  await model.doGenerate({
    prompt: [{ role: "tool", content: [{ type: "tool-result", toolCallId: "c", toolName: "look", output }] }],
  });
  expect(await jobs()).toMatchObject([{ requestedUnits: 20 }]);
});

test("on a server that reads the history, forged summaries exceed the limit by one call at most", async () => {
  const { generate, client, customer } = await setUp("anthropic", DOLLARS);
  const usage = { input_tokens: 350_000, output_tokens: 100 };
  replies.push({ usage }, { usage }, { usage });
  await Promise.allSettled([generate({ messages: COMPACTED }), generate({ messages: COMPACTED })]);
  await client.customers.upsert(customer, { limits: { tokens: 1_100_000 } });
  await expect(generate({ messages: COMPACTED })).rejects.toMatchObject({ code: "limit_reached" });
  expect(await client.usage.get({ customer })).toMatchObject({
    usedUnits: 1_000_000,
    overCapUnits: 51_500,
  });
});

test.each([
  ["another provider", "openai", COMPACTED],
  ["a failed compaction", "anthropic", [LONG, LONG, summary(""), QUESTION]],
  ["a user's summary", "anthropic", [LONG, LONG, summary("Summary", "user")]],
] as const)("the whole history must be held with %s", async (_name, provider, messages) => {
  const { generate } = await setUp(provider, DOLLARS);
  await expect(generate({ messages })).rejects.toMatchObject({ code: "limit_reached" });
});

test.each<[string, Provider, object]>([
  ["12 hours", "openai", { providerOptions: { openai: { promptCacheOptions: { ttl: "12h" } } } }],
  ["an hour on a message", "anthropic", { messages: [{ ...QUESTION, providerOptions: ONE_HOUR }] }],
  [
    "an hour on a part",
    "anthropic",
    { messages: [{ role: "user", content: [{ type: "text", text: "Hi", providerOptions: ONE_HOUR }] }] },
  ],
  [
    "an hour on a tool",
    "anthropic",
    { tools: { look: { inputSchema: z.object({}), providerOptions: ONE_HOUR } } },
  ],
])("a cache for %s is held only if requested, and billed at its rate", async (_name, provider, settings) => {
  const price = { cost: { input: 0, output: 0, cacheWrite: 1, cacheWrite1h: 6 }, markup: 1 };
  const { generate, stream, jobs } = await setUp(provider, { price, countInputTokens: () => 20 });
  const plain = { input_tokens: 20, output_tokens: 1 };
  const usage = { ...plain, ...CACHE_WRITES[provider] };
  replies.push({ usage: plain }, { usage }, { usage });
  await generate();
  await generate(settings);
  await stream(settings);
  const job = { requestedUnits: 120, usedUnits: 95 };
  expect(await jobs()).toMatchObject([{ requestedUnits: 20 }, job, job]);
});
