import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import * as ai from "ai";
import { createAmazonBedrock } from "@ai-sdk/amazon-bedrock";
import { createAnthropic } from "@ai-sdk/anthropic";
import { createGoogleGenerativeAI } from "@ai-sdk/google";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { createOpenAI } from "@ai-sdk/openai";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { holdfastMiddleware } from "../../../lib/sdk/ai/index.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

/** Replies in each protocol, for 20 input tokens and 40 output tokens, of which 30 are reasoning. */
const REPLIES = {
  "/messages": {
    type: "message",
    content: [{ type: "text", text: "Hi" }],
    stop_reason: "end_turn",
    usage: { input_tokens: 5, cache_read_input_tokens: 15, output_tokens: 40 },
  },
  "/chat/completions": {
    choices: [{ index: 0, message: { role: "assistant", content: "Hi" }, finish_reason: "stop" }],
    usage: {
      prompt_tokens: 20,
      completion_tokens: 40,
      total_tokens: 60,
      completion_tokens_details: { reasoning_tokens: 30 },
    },
  },
  "/responses": {
    created_at: 1,
    output: [],
    usage: {
      input_tokens: 20,
      output_tokens: 40,
      total_tokens: 60,
      output_tokens_details: { reasoning_tokens: 30 },
    },
  },
  ":generateContent": {
    candidates: [{ content: { role: "model", parts: [{ text: "Hi" }] }, finishReason: "STOP" }],
    usageMetadata: {
      promptTokenCount: 20,
      candidatesTokenCount: 10,
      thoughtsTokenCount: 30,
      totalTokenCount: 60,
    },
  },
  "/converse": {
    output: { message: { role: "assistant", content: [{ text: "Hi" }] } },
    stopReason: "end_turn",
    usage: { inputTokens: 20, outputTokens: 40, totalTokens: 60 },
  },
};

/** The first events of a stream in each protocol, with `text` as its output. */
const OPENINGS = {
  "/messages": (text: string) => [
    { type: "message_start", message: { usage: { input_tokens: 20 } } },
    { type: "content_block_start", index: 0, content_block: { type: "text", text: "" } },
    { type: "content_block_delta", index: 0, delta: { type: "text_delta", text } },
  ],
  "/chat/completions": (content: string) => [{ choices: [{ index: 0, delta: { content } }] }],
  "/responses": (delta: string) => [
    { type: "response.output_item.added", output_index: 0, item: { type: "message", id: "m" } },
    { type: "response.output_text.delta", item_id: "m", delta },
  ],
  "?alt=sse": (text: string) => [{ candidates: [{ content: { role: "model", parts: [{ text }] } }] }],
};

/** The text and the additional events that the server streams, before it ends the stream without an error. */
let streamed = { text: "", more: [] as object[] };
const bodies: unknown[] = [];
const server = createServer((request, response) => {
  void json(request).then((body) => {
    bodies.push(body);
    const opening = Object.entries(OPENINGS).find(([path]) => request.url?.endsWith(path))?.[1];
    if (opening && ((body as { stream?: true }).stream || request.url?.endsWith("sse"))) {
      const events = [...opening(streamed.text), ...streamed.more];
      response.setHeader("content-type", "text/event-stream");
      return response.end(events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join(""));
    }
    const reply = Object.entries(REPLIES).find(([path]) => request.url?.endsWith(path))?.[1];
    return response.setHeader("content-type", "application/json").end(JSON.stringify(reply));
  });
});
await once(server.listen(0, "127.0.0.1"), "listening");
const holdfast = await startProxiedHoldfast();
vi.stubGlobal("AI_SDK_LOG_WARNINGS", false);
afterAll(async () => {
  vi.unstubAllGlobals();
  server.close().closeAllConnections();
  await holdfast.close();
});

function createProviders() {
  const settings = { baseURL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, apiKey: "test" };
  const google = createGoogleGenerativeAI(settings);
  return {
    anthropic: createAnthropic(settings),
    "renamed anthropic": createAnthropic({ ...settings, name: "proxy" }),
    bedrock: createAmazonBedrock({ ...settings, region: "us-east-1" }),
    google,
    "google agent": (agent: string) => google.interactions({ agent: agent as never }),
    "openai chat": (id: string) => createOpenAI(settings).chat(id),
    "renamed openai chat": (id: string) => createOpenAI({ ...settings, name: "proxy" }).chat(id),
    "openai responses": createOpenAI(settings),
    compatible: createOpenAICompatible({ ...settings, name: "my-llm" }),
    "compatible named openai": createOpenAICompatible({ ...settings, name: "openai" }),
  };
}

const INPUT = 20;
const SONNET = "claude-sonnet-4-5";
const BEDROCK_SONNET = "us.anthropic.claude-sonnet-4-5-20250929-v1:0";
const NOVA = "us.amazon.nova-2-lite-v1:0";
const ENABLED = { type: "enabled", budgetTokens: 2_000 };

interface Call {
  readonly model: [provider: keyof ReturnType<typeof createProviders>, modelId: string];
  /** Default: `maxOutputTokens: 400`. */
  readonly settings?: { maxOutputTokens?: undefined; reasoning?: string };
  readonly options?: object;
  /** The output tokens that the customer can afford. */
  readonly room?: number;
}

/**
 * Calls that the middleware admits. `sent` lists every output cap, thinking budget and number of choices that the
 * request body must contain. `held` is the expected hold, and defaults to the case's `room`.
 */
const BOUNDED: (Call & { sent: Record<string, number>; held?: number })[] = [
  { model: ["anthropic", SONNET], sent: { max_tokens: 400 }, held: 400 },
  ...(
    [
      [SONNET, "high", 38_400],
      ["claude-sonnet-4-20250514", "medium", 19_200],
      ["claude-opus-4-1", "low", 3_200],
      ["claude-opus-4-20250514", "minimal", 1_024],
      ["minimax-m2", "high", 2_458],
    ] as const
  ).map(([modelId, reasoning, budget]) => ({
    model: ["anthropic", modelId] satisfies Call["model"],
    settings: { reasoning },
    sent: { max_tokens: 400 + budget, "thinking.budget_tokens": budget },
    held: 400 + budget,
  })),
  {
    model: ["anthropic", SONNET],
    settings: { reasoning: "high" },
    room: 5_000,
    sent: { max_tokens: 5_000, "thinking.budget_tokens": 4_600 },
  },
  {
    model: ["renamed anthropic", SONNET],
    settings: { reasoning: "max" },
    room: 1_100,
    sent: { max_tokens: 1_100, "thinking.budget_tokens": 1_024 },
  },
  { model: ["anthropic", SONNET], settings: { reasoning: "none" }, sent: { max_tokens: 400 }, held: 400 },
  ...["claude-sonnet-4-6", "claude-opus-4-7", "claude-opus-5"].map((modelId) => ({
    model: ["anthropic", modelId] satisfies Call["model"],
    settings: { reasoning: "high" },
    sent: { max_tokens: 400 },
    held: 400,
  })),
  {
    model: ["anthropic", SONNET],
    settings: { reasoning: "high" },
    options: { anthropic: { thinking: ENABLED } },
    sent: { max_tokens: 2_400, "thinking.budget_tokens": 2_000 },
    held: 2_400,
  },
  {
    model: ["anthropic", SONNET],
    options: { anthropic: { thinking: { type: "enabled" } } },
    sent: { max_tokens: 1_424, "thinking.budget_tokens": 1_024 },
    held: 1_424,
  },
  {
    model: ["renamed anthropic", SONNET],
    options: { proxy: { thinking: ENABLED } },
    room: 2_100,
    sent: { max_tokens: 2_100, "thinking.budget_tokens": 2_000 },
  },
  {
    model: ["anthropic", SONNET],
    options: { anthropic: { fallbacks: [{ model: "claude-opus-5", max_tokens: 9_000 }] } },
    sent: { max_tokens: 400, "fallbacks.0.max_tokens": 400 },
    held: 400,
  },
  {
    model: ["bedrock", BEDROCK_SONNET],
    options: { bedrock: { reasoningConfig: ENABLED } },
    room: 2_100,
    sent: {
      "inferenceConfig.maxTokens": 2_100,
      "additionalModelRequestFields.thinking.budget_tokens": 2_000,
    },
  },
  {
    model: ["bedrock", BEDROCK_SONNET],
    settings: { reasoning: "high" },
    room: 5_000,
    sent: {
      "inferenceConfig.maxTokens": 5_000,
      "additionalModelRequestFields.thinking.budget_tokens": 4_600,
    },
  },
  {
    model: ["bedrock", NOVA],
    settings: { reasoning: "medium" },
    sent: { "inferenceConfig.maxTokens": 400 },
    held: 400,
  },
  {
    model: ["bedrock", NOVA],
    options: { bedrock: { inferenceConfig: { topP: 1 } } },
    sent: { "inferenceConfig.maxTokens": 400 },
    held: 400,
  },
  {
    model: ["bedrock", BEDROCK_SONNET],
    options: {
      bedrock: { inferenceConfig: { maxTokens: 9_000 }, additionalModelRequestFields: { max_tokens: 9_000 } },
    },
    sent: { "inferenceConfig.maxTokens": 400, "additionalModelRequestFields.max_tokens": 400 },
    held: 400,
  },
  {
    model: ["google", "gemini-2.5-flash"],
    options: { google: { thinkingConfig: { thinkingBudget: 9_000 } } },
    room: 300,
    sent: { "generationConfig.maxOutputTokens": 300 },
  },
  {
    model: ["google", "gemini-2.5-flash"],
    settings: { reasoning: "high" },
    sent: { "generationConfig.maxOutputTokens": 400 },
    held: 400,
  },
  {
    model: ["openai chat", "gpt-4o"],
    settings: { maxOutputTokens: undefined },
    options: { openai: { maxCompletionTokens: 900 } },
    sent: { max_completion_tokens: 900 },
    held: 900,
  },
  {
    model: ["openai chat", "gpt-5"],
    options: { openai: { maxCompletionTokens: 9_000 } },
    room: 500,
    sent: { max_completion_tokens: 500 },
  },
  {
    model: ["renamed openai chat", "gpt-4o"],
    options: { openai: { maxCompletionTokens: 9_000 } },
    room: 500,
    sent: { max_tokens: 500 },
  },
  {
    model: ["openai responses", "gpt-5"],
    settings: { reasoning: "high" },
    sent: { max_output_tokens: 400 },
    held: 400,
  },
  {
    model: ["openai responses", "gpt-5"],
    options: { openai: { maxCompletionTokens: 9_000 } },
    room: 500,
    sent: { max_output_tokens: 500 },
  },
  {
    model: ["compatible named openai", "tiny"],
    options: { openai: { maxCompletionTokens: 9_000 } },
    room: 500,
    sent: { max_tokens: 500 },
  },
  {
    model: ["compatible", "tiny"],
    options: { myLlm: { max_tokens: 9_000 } },
    sent: { max_tokens: 9_000 },
    held: 9_000,
  },
  {
    model: ["compatible", "tiny"],
    options: { "my-llm": { max_tokens: 9_000 } },
    room: 500,
    sent: { max_tokens: 500 },
  },
  {
    model: ["compatible", "tiny"],
    options: { other: { max_tokens: 9_000, n: 3 } },
    sent: { max_tokens: 400 },
    held: 400,
  },
  ...[null, undefined, -1].map((value) => ({
    model: ["compatible", "tiny"] satisfies Call["model"],
    options: { myLlm: { max_tokens: value, n_predict: value } },
    sent: { max_tokens: 400, n_predict: 400 },
    held: 400,
  })),
  {
    model: ["compatible", "tiny"],
    settings: { maxOutputTokens: undefined },
    options: { myLlm: { max_completion_tokens: 9_000 } },
    room: 500,
    sent: { max_completion_tokens: 500 },
  },
  { model: ["compatible", "tiny"], options: { myLlm: { n: 3 } }, room: 600, sent: { max_tokens: 200, n: 3 } },
  {
    model: ["compatible", "qwen"],
    options: { myLlm: { thinking_budget: 500 } },
    room: 600,
    sent: { max_tokens: 100, thinking_budget: 500 },
  },
];

const REFUSED: (Call & { code: string })[] = [
  { model: ["anthropic", SONNET], settings: { reasoning: "high" }, room: 1_000, code: "limit_reached" },
  {
    model: ["anthropic", SONNET],
    options: { anthropic: { thinking: { type: "enabled" } } },
    room: 1_000,
    code: "limit_reached",
  },
  { model: ["bedrock", NOVA], settings: { reasoning: "high" }, code: "unbounded_call" },
  {
    model: ["bedrock", NOVA],
    options: { bedrock: { reasoningConfig: { type: "enabled", maxReasoningEffort: "high" } } },
    code: "unbounded_call",
  },
  { model: ["google agent", "deep-research"], code: "unbounded_call" },
];

function capsIn(value: unknown, prefix = ""): [string, unknown][] {
  return Object.entries(value as object).flatMap(([key, inner]: [string, unknown]) => {
    if (typeof inner === "object" && inner !== null) return capsIn(inner, `${prefix}${key}.`);
    const isCap = /^(?:max_\w*tokens|max(?:Output)?Tokens|budget_tokens|thinking_budget|n|n_predict)$/.test(
      key,
    );
    return isCap ? [[prefix + key, inner] as [string, unknown]] : [];
  });
}

const cases = <Row extends Call>(rows: Row[]): [string, Row][] =>
  rows.map((row) => [JSON.stringify([row.model, { ...row.settings, ...row.options, room: row.room }]), row]);

async function setUp({ model: [provider, modelId], settings, options, room = 100_000 }: Call) {
  bodies.length = 0;
  const account = await holdfast.createCustomer(INPUT + room);
  const create: (id: string) => Parameters<typeof ai.wrapLanguageModel>[0]["model"] =
    createProviders()[provider];
  const model = ai.wrapLanguageModel({
    model: create(modelId),
    middleware: holdfastMiddleware({ ...account, countInputTokens: () => INPUT }),
  });
  const request = {
    model,
    prompt: "Hello",
    maxOutputTokens: 400,
    providerOptions: options as never,
    ...(settings as object),
  };
  return {
    ...account,
    generate: () => ai.generateText(request),
    stream: () => ai.streamText({ ...request, onError: () => {} }).consumeStream(),
  };
}

test.each(["anthropic", "google", "openai chat", "openai responses", "compatible"] as const)(
  "a stream of %s that ends early is billed as the provider's failure",
  async (provider) => {
    const bills = [];
    for (const text of ["", "Hi"]) {
      streamed = { text, more: [] };
      const call = await setUp({ model: [provider, "tiny"] });
      await call.stream();
      const [job] = await call.jobs();
      bills.push([job?.status, job?.usedUnits, job?.model?.tokens.cacheRead]);
    }
    expect(bills).toEqual([
      ["failed", 0, undefined],
      ["failed", INPUT + 1, INPUT],
    ]);
  },
);

test.each([
  ["usage", { choices: [], usage: REPLIES["/chat/completions"].usage }, 60],
  ["an unknown finish reason", { choices: [{ index: 0, delta: {}, finish_reason: "eos" }] }, INPUT + 1],
])("a stream that ends with only %s is complete", async (_name, last, usedUnits) => {
  streamed = { text: "Hi", more: [last] };
  const call = await setUp({ model: ["openai chat", "tiny"] });
  await call.stream();
  expect(await call.jobs()).toMatchObject([{ status: "completed", usedUnits }]);
});

test("output that Anthropic replays in a resumed stream is not billed again", async () => {
  const delta = { type: "text_delta", text: "word ".repeat(100) };
  streamed = {
    text: "",
    more: [
      ...Array.from({ length: 160 }, () => ({
        type: "content_block_delta",
        index: 0,
        delta,
        replayed: true,
      })),
      { type: "content_block_stop", index: 0 },
      { type: "message_delta", delta: { stop_reason: "end_turn" }, usage: { output_tokens: 40 } },
      { type: "message_stop" },
    ],
  };
  const call = await setUp({ model: ["anthropic", SONNET] });
  await call.stream();
  expect(await call.jobs()).toMatchObject([{ status: "completed", usedUnits: INPUT + 40 }]);
});

test("output that Anthropic repeats in a resumed response is not billed again", async () => {
  const reply = REPLIES["/messages"];
  const content = [{ type: "text", text: "word ".repeat(16_000) }];
  Object.assign(REPLIES, { "/messages": { ...reply, content, incomplete_content: [] } });
  onTestFinished(() => void Object.assign(REPLIES, { "/messages": reply }));
  const call = await setUp({ model: ["anthropic", SONNET] });
  await call.generate();
  expect(await call.jobs()).toMatchObject([{ usedUnits: INPUT + 40 }]);
});

test.each(cases(BOUNDED))("the hold covers the request: %s", async (_name, row) => {
  const call = await setUp(row);
  const options = structuredClone(row.options);
  await call.generate();
  expect(Object.fromEntries(capsIn(bodies[0]))).toEqual(row.sent);
  const [job] = await call.jobs();
  expect([job?.heldUnits, job?.usedUnits, !!job?.estimated]).toEqual([
    INPUT + (row.held ?? row.room!),
    60,
    false,
  ]);
  expect(row.options).toStrictEqual(options);
});

test.each(cases(REFUSED))("the call is refused before it starts: %s", async (_name, row) => {
  const call = await setUp(row);
  await expect(call.generate()).rejects.toMatchObject({ code: row.code });
  expect(bodies).toEqual([]);
  expect(await call.balance()).toEqual({ used: 0, held: 0 });
});
