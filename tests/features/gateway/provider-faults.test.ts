import * as ai from "ai";
import { createAnthropic } from "@ai-sdk/anthropic";
import { createOpenAI } from "@ai-sdk/openai";
import { afterAll, expect, test } from "vitest";
import { holdfastMiddleware } from "../../../lib/sdk/ai/index.ts";
import { startProxiedHoldfast } from "../../lib/sdk/holdfast-server.ts";
import {
  collect,
  formatServerSentEvent,
  GREETING_MESSAGES,
  jsonScript,
  openGateway,
  streamScript,
  type UpstreamScript,
} from "./harness.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

const start = (usage: object) => ({
  type: "message_start",
  message: { id: "m", model: "claude", role: "assistant", usage: { output_tokens: 1, ...usage } },
});
const block = (text: string) => [
  { type: "content_block_start", index: 0, content_block: { type: "text", text: "" } },
  { type: "content_block_delta", index: 0, delta: { type: "text_delta", text } },
  { type: "content_block_stop", index: 0 },
];
const counts = (input: number, read: number) => ({
  input_tokens: input,
  cache_read_input_tokens: read,
  cache_creation_input_tokens: 0,
});
const answer = (first: object, last: object) => [
  start(first),
  ...block("Hello"),
  { type: "message_delta", delta: { stop_reason: "end_turn" }, usage: { ...last, output_tokens: 200 } },
  { type: "message_stop" },
];
const OVERLOADED = { type: "error", error: { type: "overloaded_error", message: "Overloaded" } };
const REASONING = { type: "reasoning", id: "rs_1", summary: [], encrypted_content: "gAAA" };
const reasoning = ["added", "done"].map((step) => ({
  type: `response.output_item.${step}`,
  output_index: 0,
  item: REASONING,
}));
const failed = (fields: object = {}) => ({
  type: "response.failed",
  sequence_number: 3,
  response: { error: { code: "server_error", message: "Failed" }, output: [REASONING], ...fields },
});
const LONG = counts(100_000, 0);

type Row = [name: string, api: "messages" | "responses", events: object[], usedUnits: number];
const ROWS: Row[] = [
  ["an overload after message_start", "messages", [start(LONG), OVERLOADED], 0],
  ["an overload after an empty block", "messages", [start(LONG), ...block(""), OVERLOADED], 0],
  ["an early end after message_start", "messages", [start(LONG)], 0],
  ["a failure after an empty reasoning item", "responses", [...reasoning, failed()], 0],
  ["input counts repeated as zeros", "messages", answer(counts(100, 20_000), counts(0, 0)), 4_625],
  ["cache counts repeated as zeros", "messages", answer(counts(100, 20_000), counts(100, 0)), 4_625],
  ["input that turns out to be cached", "messages", answer(counts(20_000, 0), counts(0, 20_000)), 4_500],
];

async function callGateway(api: string, script: UpstreamScript, stream = true) {
  const { upstream, post, putModel, billed } = await openGateway({ limit: 1_000_000 });
  const weights = { input: "1.25", cacheRead: "0.125", output: "10" };
  await putModel("m", { protocol: api === "messages" ? "anthropic" : "openai", weights });
  upstream.script = script;
  const prompt = api === "responses" ? { input: "Hi" } : { messages: GREETING_MESSAGES, max_tokens: 500 };
  const text = await (await post(`/${api}`, { model: "m", stream, ...prompt })).text();
  return { text, usedUnits: (await billed()).usedUnits };
}

test.each<Row>([
  ...ROWS,
  ["an overload after text", "messages", [start(LONG), ...block("Hi"), OVERLOADED], 125_010],
  [
    "a failure with hidden output",
    "responses",
    [failed({ usage: { input_tokens: 8, output_tokens: 5 } })],
    60,
  ],
  ["a failure that contains text", "responses", [failed({ output: [{ content: [{ text: "Hi" }] }] })], 1],
])("the gateway bills %s", async (_name, api, events, usedUnits) => {
  expect(await callGateway(api, streamScript(events))).toMatchObject({ usedUnits });
});

test("a Chat stream's last usage of zeros does not replace its counts", async () => {
  const usage = (prompt: number, cached: number, completion: number) => ({
    choices: [{ delta: { content: "Hi" } }],
    usage: {
      prompt_tokens: prompt,
      completion_tokens: completion,
      prompt_tokens_details: { cached_tokens: cached },
    },
  });
  const script = streamScript([usage(20_100, 20_000, 200), usage(0, 0, 0), "[DONE]"]);
  expect(await callGateway("chat/completions", script)).toMatchObject({ usedUnits: 4_625 });
});

test.each(ROWS)("the middleware bills %s", async (_name, api, events, usedUnits) => {
  const { client, customer, jobs } = await holdfast.createCustomer(1_000_000);
  const headers = { "content-type": "text/event-stream" };
  const fetch = async () => new Response(events.map(formatServerSentEvent).join(""), { headers });
  const settings = { apiKey: "unused", baseURL: "http://127.0.0.1/v1", fetch };
  const model = ai.wrapLanguageModel({
    model:
      api === "messages" ? createAnthropic(settings)("claude-sonnet-4-5") : createOpenAI(settings)("gpt-5"),
    middleware: holdfastMiddleware({
      client,
      customer,
      cost: (usage) => 1.25 * usage.inputTokens - 1.125 * usage.cacheReadTokens + 10 * usage.outputTokens,
    }),
  });
  const result = ai.streamText({ model, prompt: "Hi", maxRetries: 0, onError: () => {} });
  const parts = await collect(Promise.resolve(result.fullStream));
  expect(parts.map(({ type }) => type)).not.toContain("raw");
  expect(await jobs()).toMatchObject([{ usedUnits }]);
});

const GROQ = { error: { message: "Invalid. See 'failed_generation' for more", failed_generation: "SECRET" } };

test.each<[string, UpstreamScript, stream?: boolean]>([
  ["a rejection", jsonScript(GROQ, 400)],
  ["an error with status 200", jsonScript(GROQ)],
  ["an error event", streamScript([GROQ]), true],
  ["a proxy's copy of an error", jsonScript({ error: { metadata: { raw: JSON.stringify(GROQ) } } }, 400)],
  ["plain text", (response) => response.writeHead(400).end("Invalid: {'failed_generation': 'SECRET'}")],
  ["a parse error", jsonScript({ error: "Invalid: error parsing tool call: raw='SECRET'" }, 500)],
  ["a rejection with choices", jsonScript({ error: "Invalid", choices: [{ text: "SECRET" }] }, 400)],
])("the answer in %s is withheld and free", async (_name, script, stream = false) => {
  const { text, usedUnits } = await callGateway("chat/completions", script, stream);
  expect(text).toContain("Invalid");
  expect(text).not.toContain("SECRET");
  expect(usedUnits).toBe(0);
});
